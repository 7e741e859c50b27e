// SPDX-License-Identifier: Apache-2.0
// Keeps the page current. Events trigger a refresh of the membership; rates, shards, versions and metadata have no events and are polled.

/** A burst of events costs the node one refresh. */
const REFRESH_GAP_MS = 200;
const POLL_INTERVAL_MS = 2000;
const RECONNECT_DELAY_MS = 1000;
const AGE_INTERVAL_MS = 1000;

const tokenInput = /** @type {HTMLInputElement} */ (byId('token'));
const filterInput = /** @type {HTMLInputElement} */ (byId('filter'));

/** @param {number} ms @returns {Promise<void>} */
function delay(ms) {
  return new Promise(done => setTimeout(done, ms));
}

/** @param {EventTarget} target @param {string} type @returns {Promise<Event>} */
function nextEvent(target, type) {
  return new Promise(done => target.addEventListener(type, done, {once: true}));
}

/** The page while one event stream lasts. The first failure ends it. */
class Session {
  /** @param {Api} api */
  constructor(api) {
    this.api = api;
    this.stop = new AbortController();
    /** @type {{members: Members, why: Why, decisions: Decision[]} | null} */
    this.cluster = null;
    /** @type {Shards} */
    this.shards = {types: [], unanswered: []};
    /** @type {Versions[]} */
    this.versions = [];
    /** @type {Metadata[]} */
    this.metadata = [];
    /** @type {Traffic | null} */
    this.rates = null;
    /** @type {Traffic | null} */
    this.totals = null;
    /** @type {Problem[] | null} */
    this.problems = null;
    /** @type {Date | null} when the node last replied, once the page shows its data */
    this.updated = null;
    this.ownerQuery = '';
    this.changes = new EventTarget();
    this.isOutdated = false;
  }

  /** @returns {Promise<void>} */
  async run() {
    const {signal} = this.stop;
    filterInput.addEventListener('input', () => this.show(), {signal});
    fill('owner', []);
    byId('lookup').addEventListener('submit', () => {
      const value = (/** @type {string} */ id) => /** @type {HTMLInputElement} */ (byId(id)).value;
      this.ownerQuery = String(new URLSearchParams({type: value('owner-type'), key: value('owner-key')}));
      this.lookUpOwner();
    }, {signal});
    // The node allows a limited number of streams, and a hidden tab needs none.
    document.addEventListener('visibilitychange', () => document.hidden && this.stop.abort(), {signal});
    try {
      // Nothing else is requested before the stream has opened, so a wrong token counts as one attempt.
      const stream = this.api.follow(this.stop, () => this.outdate());
      await Promise.race([stream, nextEvent(this.changes, 'change')]);
      const login = nextEvent(byId('show-keys'), 'click').then(() => Promise.reject(new Refusal(401, 'it shows no keys')));
      await Promise.race([stream, login, this.refresh(), this.pollRates(), this.pollMembers()]);
    } finally {
      this.stop.abort();
    }
  }

  outdate() {
    this.isOutdated = true;
    this.changes.dispatchEvent(new Event('change'));
  }

  async refresh() {
    while (!this.stop.signal.aborted) {
      if (!this.isOutdated) await nextEvent(this.changes, 'change');
      this.isOutdated = false;
      const [members, why, {decisions}] =
          await Promise.all(['members', 'why', 'decisions'].map(name => this.api.json(`cluster/${name}`)));
      this.cluster = {members, why, decisions};
      this.showUpdate();
      await delay(REFRESH_GAP_MS);
    }
  }

  async pollRates() {
    /** @type {{totals: Traffic, at: number} | null} */
    let before = null;
    while (!this.stop.signal.aborted) {
      const counted = trafficCounters(await this.api.text('metrics'));
      const now = {totals: neverFalling(this.totals ?? counted, counted), at: performance.now()};
      this.rates = before && trafficRates(before.totals, now.totals, (now.at - before.at) / 1000);
      this.totals = now.totals;
      before = now;
      const {workers, loops} = await this.api.json('cluster/workers');
      showLoops(loops);
      showWorkers(workers);
      // What the cluster waits for, a dry run's decision, and the outage of a data center change without an event.
      const {members, why} = this.cluster ?? {};
      const isUnsettled = members && why && (!why.converged || members.unreachable.length + reasons(members, why).length > 0);
      if (isUnsettled || this.problems?.length) this.outdate();
      this.showUpdate();
      await delay(POLL_INTERVAL_MS);
    }
  }

  async pollMembers() {
    while (!this.stop.signal.aborted) {
      // Requests that arrive together share the node's asks to the members.
      const [shards, activity, {problems}, {members}, metadata] = await Promise.all(
          ['shards', 'activity', 'problems', 'versions', 'metadata'].map(name => this.api.json(`cluster/${name}`)));
      this.shards = withSilentTypes(shards, this.shards);
      this.versions = members;
      this.problems = problems;
      showProblems(problems);
      showActivity(activity, problems);
      this.metadata = metadata.members;
      this.showUpdate();
      await this.lookUpOwner();
      // The node asks every member for this, so the interval grows with the cluster.
      await delay(POLL_INTERVAL_MS + 25 * (this.cluster?.members.members.length ?? 0));
    }
  }

  /** The query is repeated with every poll, so that an old owner does not stay on the page. */
  async lookUpOwner() {
    const query = this.ownerQuery;
    if (!query) return;
    const state = await this.api.json(`cluster/owner?${query}`).then(ownerState, error => ({text: error.message, tone: 'bad'}));
    if (query === this.ownerQuery) showOwner(/** @type {{text: string, tone: Tone}} */ (state));
  }

  showUpdate() {
    if (this.cluster && !this.stop.signal.aborted) this.updated = new Date();
    this.show();
  }

  show() {
    if (!this.cluster || this.stop.signal.aborted) return;
    const {members, why, decisions} = this.cluster;
    showSummary(members, why, this.shards, this.problems);
    showTraffic(this.rates, this.totals);
    showWaits(members, why);
    showDownings(why.recentDownings ?? []);
    showMembers(memberRows(members, this.shards, this.versions, this.metadata), filterInput.value);
    showShards(this.shards);
    showDecisions(decisions);
    showConnection('Live', 'good');
    showAge(null);
    byId('view').hidden = false;
  }
}

/**
 * The token stays in this page's memory only.
 * @param {string} problem @returns {Promise<string>}
 */
async function askForToken(problem) {
  byId('view').hidden = true;
  byId('login').hidden = false;
  byId('login-error').textContent = problem;
  showConnection('Token required', 'moving');
  tokenInput.focus();
  await nextEvent(byId('login'), 'submit');
  const token = tokenInput.value.trim();
  tokenInput.value = '';
  byId('login').hidden = true;
  return /^[ -~]+$/.test(token) ? token : askForToken('A token consists of printable ASCII characters.');
}

async function main() {
  for (const form of document.forms) form.addEventListener('submit', event => event.preventDefault());
  byId('map').addEventListener('click', ({target}) => {
    filterInput.value = /** @type {HTMLElement} */ (target).dataset.address ?? '';
    filterInput.dispatchEvent(new Event('input'));
  });
  let token = '';
  /** @type {Date | null} */
  let updated = null;
  setInterval(() => showAge(byId('view').matches('.stale:not([hidden])') ? updated : null), AGE_INTERVAL_MS);
  for (;;) {
    if (document.hidden) showConnection('Paused', 'moving');
    while (document.hidden) await nextEvent(document, 'visibilitychange');
    const session = new Session(new Api(token));
    const failure = await session.run().catch(error => error);
    updated = session.updated ?? updated;
    if (document.hidden) continue;
    if (failure instanceof Refusal && [401, 429].includes(failure.status)) {
      token = await askForToken(token ? `The node refused the token: ${failure.message}` : '');
    } else {
      if (failure instanceof Refusal) showConnection(`Refused: ${failure.message}`, 'bad', 'Refused');
      else showConnection('Disconnected, retrying', 'bad', 'Disconnected');
      await delay(RECONNECT_DELAY_MS);
    }
  }
}

main();
