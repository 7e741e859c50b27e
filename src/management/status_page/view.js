// SPDX-License-Identifier: Apache-2.0
// Fills the page. Names come from peers, so everything is set as text, never as markup.

/** @typedef {string | number | {text: string | Node[], classes: string}} Cell */

const compact = new Intl.NumberFormat('en', {notation: 'compact', maximumSignificantDigits: 3});

/** @param {string} id @returns {HTMLElement} */
function byId(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/** @param {string} tag @param {string | Node[]} content @returns {HTMLElement} */
function element(tag, content, classes = '') {
  const made = document.createElement(tag);
  made.append(...(typeof content === 'string' ? [content] : content));
  if (classes) made.className = classes;
  return made;
}

/**
 * Pairs new nodes with the old ones that show the same thing: those with the same text, or else with the same first
 * cells. What is left pairs in order, except for a row, a command or an option, which never turns into another.
 * @param {Node[]} old @param {Node[]} fresh @returns {Map<Node, Node>} the old node of each new one
 */
function counterparts(old, fresh) {
  const leading = (/** @type {number} */ count) => (/** @type {Node} */ node) =>
    JSON.stringify([...node.childNodes].slice(0, count).map(child => child.textContent));
  const inOrder = (/** @type {Node} */ node) => ['TR', 'CODE', 'OPTION'].includes(node.nodeName) ? node.textContent : '';
  const pairs = new Map();
  const unpaired = new Set(old);
  for (const key of [(/** @type {Node} */ node) => node.textContent, leading(3), leading(2), leading(1), inOrder]) {
    const byKey = new Map();
    for (const node of [...unpaired].reverse()) {
      const name = `${node.nodeName} ${key(node)}`;
      (byKey.get(name) ?? byKey.set(name, []).get(name)).push(node);
    }
    for (const node of fresh) {
      const found = !pairs.has(node) && byKey.get(`${node.nodeName} ${key(node)}`)?.pop();
      if (unpaired.delete(found)) pairs.set(node, found);
    }
  }
  return pairs;
}

/**
 * Replaces only the words between the common beginning and the common end.
 * @param {Text} node @param {string} text
 */
function patchText(node, text) {
  const [before, after] = [node.data, text].map(whole => whole.split(/(?<=\s)|(?=\s)/));
  let start = 0;
  for (; before.length > 0 && before[0] === after[0]; after.shift()) start += before.shift()?.length ?? 0;
  for (; before.length > 0 && before.at(-1) === after.at(-1); after.pop()) before.pop();
  node.replaceData(start, before.join('').length, after.join(''));
}

/** @param {Node} node @param {Node} fresh of the same kind @returns {Node} `node`, which now equals `fresh` */
function patch(node, fresh) {
  if (node.isEqualNode(fresh)) return node;
  if (node instanceof Element && fresh instanceof Element) {
    for (const name of node.getAttributeNames()) if (!fresh.hasAttribute(name)) node.removeAttribute(name);
    for (const {name, value} of fresh.attributes) node.setAttribute(name, value);
    patchChildren(node, [...fresh.childNodes]);
  } else {
    patchText(/** @type {Text} */ (node), fresh.textContent ?? '');
  }
  return node;
}

/** @param {Element} parent @param {Node[]} children */
function patchChildren(parent, children) {
  const pairs = counterparts([...parent.childNodes], children);
  const wanted = new Set(children.map(child => patch(pairs.get(child) ?? child, child)));
  for (const old of [...parent.childNodes]) if (!wanted.has(old)) old.remove();
  let next = parent.firstChild;
  for (const node of wanted) {
    // A node that is moved loses its selection, so the others move around a selected one.
    const stays = node === next || (node.parentNode === parent && getSelection()?.containsNode(node, true) &&
        next && next.compareDocumentPosition(node) & Node.DOCUMENT_POSITION_FOLLOWING);
    if (stays) next = node.nextSibling;
    else parent.insertBefore(node, next);
  }
}

/**
 * Changes only what differs, so that the reader's selection outlasts a change beside it.
 * @param {string} id @param {Node[]} children
 */
function fill(id, children) {
  patchChildren(byId(id), children);
}

/** @param {Cell} cell @param {string} heading which a narrow window shows in the cell @returns {HTMLElement} */
function tableCell(cell, heading) {
  const {text, classes} = typeof cell === 'object' ? cell :
      {text: cell.toLocaleString('en'), classes: typeof cell === 'number' ? 'number' : ''};
  const made = element('td', text, classes);
  if (heading && made.textContent) made.dataset.heading = heading;
  return made;
}

/** @param {string} id @param {string[]} headings @param {Cell[][]} rows */
function fillTable(id, headings, rows, whenEmpty = 'None') {
  if (rows.length === 0) return fill(id, [element('tbody', [element('tr', [element('td', whenEmpty, 'muted')])])]);
  const head = headings.map((text, i) => element('th', text, typeof rows[0][i] === 'number' ? 'number' : ''));
  const body = rows.map(row => element('tr', row.map((cell, i) => tableCell(cell, headings[i]))));
  fill(id, [element('thead', [element('tr', head)]), element('tbody', body)]);
}

/** @param {string} name @param {string} value @returns {HTMLElement} */
function tile(name, value, tone = '') {
  return element('div', [element('dt', name), element('dd', value, tone)]);
}

/** @param {Traffic | null} rates @param {Traffic | null} totals since the node's start */
function showTraffic(rates, totals) {
  const rate = (/** @type {keyof Traffic} */ kind) => rates ? `${compact.format(rates[kind])}/s` : '–';
  const tells = (/** @type {keyof Traffic} */ kind, tone = '') =>
    tile(`Tells ${kind}`, rate(kind), rates?.[kind] ? tone : '');
  const asks = (/** @type {string} */ name, /** @type {keyof Traffic} */ kind) =>
    tile(name, rate(kind) + (totals?.[kind] ? `, ${compact.format(totals[kind])} in all` : ''), rates?.[kind] ? 'bad' : '');
  fill('rates', [tells('sent'), tells('delivered'), tells('refused', 'moving'), tells('dropped', 'bad'),
    asks('Asks timed out', 'timedOut'), asks('Asks to shards failed', 'failed')]);
}

/** @param {string} state */
function showTitle(state) {
  document.title = `${state} · ${byId('cluster').textContent}`;
}

/** @param {Members} members @param {Why} why @param {Shards} shards @param {Problem[] | null} problems */
function showSummary(members, why, shards, problems) {
  const up = healthyCount(members);
  const missing = shards.types.reduce((total, type) => total + Math.max(0, type.count - type.running), 0);
  const {text: state, tone} = clusterState(members, why, problems);
  const wrong = trouble(problems ?? []);
  fill('cluster', [new Text(clusterName(members.selfNode))]);
  showTitle(state === 'Converged' && wrong || state);
  fill('self', [new Text(`as seen by ${hostPort(members.selfNode)}`)]);
  fill('summary', [
    ...wrong ? [tile('Needs attention', wrong, 'bad')] : [],
    tile('State', state, tone),
    tile('Members Up and reachable', `${up} of ${members.members.length}`, members.unreachable.length > 0 ? 'bad' : ''),
    tile('Unreachable', String(members.unreachable.length), members.unreachable.length > 0 ? 'bad' : ''),
    ...shards.types.length > 0 ? [tile('Shards not running', String(missing), missing > 0 ? 'bad' : '')] : [],
    tile('Leader', members.leader ? hostPort(members.leader) : 'none'),
  ]);
}

/**
 * The node writes commands between backticks. Not for a text that may quote a key, an error or a peer.
 * @param {string} text @returns {Node[]}
 */
function withCommands(text) {
  return text.split(/`(muster [^`]*)`/).map((part, i) => i % 2 === 1 ? element('code', part) : new Text(part));
}

/** @param {Problem[]} problems */
function showProblems(problems) {
  byId('problems-section').hidden = problems.length === 0;
  fillTable('problems', ['Cause', 'Subject', 'Node', 'Detail'], problems.map(one => [
    {text: one.cause, classes: 'badge bad'}, one.name, {text: hostPort(one.node ?? ''), classes: 'whole'},
    {text: one.cause === 'Outage' ? withCommands(one.text) : one.text, classes: ''},
  ]));
}

/** @param {Members} members @param {Why} why */
function showWaits(members, why) {
  const lines = reasons(members, why);
  byId('why-section').hidden = lines.length === 0;
  fill('why', lines.map(line => element('li', line.isAdvice ? withCommands(line.text) : line.text)));
  byId('reachability-section').hidden = members.unreachable.length === 0;
  fillTable('reachability', ['Member', 'Cannot be reached by'],
      members.unreachable.map(one => [hostPort(one.node), listed(one.observedBy) || '(its data center is out)']));
}

/** @param {Downing[]} downings latest first */
function showDownings(downings) {
  const time = (/** @type {string} */ utc) => utc.slice(0, 19).replace('T', ' ');
  byId('downings-section').hidden = downings.length === 0;
  fillTable('downings', ['Member', 'Downed (UTC)', 'Back (UTC)'], downings.map(one => [
    {text: hostPort(one.node), classes: 'badge moving'}, time(one.downedAt), one.backAt ? time(one.backAt) : 'not back',
  ]));
}

/**
 * Each item is a box of its own, so no character in it can join, split or reorder its neighbours.
 * @param {(string | Node[])[]} items @returns {Cell}
 */
function itemsCell(items, classes = '') {
  return {text: [element('div', items.map(item => element('div', item)), 'items')], classes};
}

/** @param {[string, string]} pair @returns {Node[]} */
function metadataPair([key, value]) {
  return [element('span', key), new Text('='), element('span', value)];
}

/** @param {MemberRow[]} rows @param {string} filter */
function showMembers(rows, filter) {
  const wanted = filter.trim().toLowerCase();
  const hasShards = rows.some(row => row.shards.length > 0);
  const hasMetadata = rows.some(row => row.metadata.length > 0);
  const shown = rows.filter(row =>
    [row.address, row.status, row.muster, row.application, ...row.notes, ...row.roles,
      ...row.metadata.map(pair => pair.join('='))].some(text => text.toLowerCase().includes(wanted)));
  const headings = ['Address', 'Status', '', 'Roles', 'muster', 'Application',
    ...hasShards ? ['Shards'] : [], ...hasMetadata ? ['Metadata'] : []];
  fillTable('members', headings, shown.map(row => [
    row.address, {text: row.status, classes: `badge ${row.tone}`}, {text: row.notes.join(', '), classes: 'muted'},
    itemsCell(row.roles), row.muster, row.application, ...hasShards ? [itemsCell(row.shards)] : [],
    ...hasMetadata ? [itemsCell(row.metadata.map(metadataPair), 'wide')] : [],
  ]), wanted ? 'No member matches the filter' : 'None');
  const mappedMin = 16; // fewer members fit the table without scrolling
  const inPlace = [...rows].sort((a, b) => collator.compare(a.address, b.address));
  fill('map', rows.length < mappedMin ? [] : inPlace.map(row => {
    const square = element('i', '', row.tone);
    square.title = `${row.address}: ${row.status}`;
    square.dataset.address = row.address;
    return square;
  }));
}

/** @param {Activity} activity @param {Problem[]} problems */
function showActivity(activity, problems) {
  const turns = {turnRate: 'Turns/s', turnMsMax: 'Longest turn, ms', waitMsMax: 'Longest wait, ms'};
  const keys = {name: 'Type', key: 'Key', message: 'Message', node: 'Host', totalMs: 'Time in turns, ms', ...turns};
  const tables = {
    types: {name: 'Type', entities: 'In memory', ...turns, waitingLetters: 'Waiting messages', pendingSends: 'Pending sends',
      failureRate: 'Failures/s', refusalRate: 'Refusals/s', failedAskRate: 'Failed asks/s'},
    slowest: keys,
    busiest: keys,
    stores: {name: 'Store', hosts: 'Hosts', connected: 'Connected', commitRate: 'Commits/s', commitMsMax: 'Longest commit, ms',
      batchMax: 'Largest batch', waitingCalls: 'Waiting calls'},
  };
  byId('show-keys').hidden = !activity.needsToken;
  const troubled = new Set(problems.map(one => one.name));
  for (const id of /** @type {(keyof typeof tables)[]} */ (Object.keys(tables))) {
    byId(`${id}-section`).hidden = activity[id].length === 0;
    fillTable(id, Object.values(tables[id]), activity[id].map(row => Object.keys(tables[id]).map(field => {
      const value = row[field] ?? '';
      if (typeof value === 'number') return value < 10 ? Number(value.toPrecision(2)) : Math.round(value);
      if (field === 'name' && !row.node) return {text: value, classes: `badge ${troubled.has(value) ? 'bad' : 'good'}`};
      return field === 'node' ? {text: hostPort(value), classes: 'whole'} : value;
    })));
  }
}

/** @param {LoopLoad[]} loops */
function showLoops(loops) {
  byId('loops-section').hidden = loops.length === 0;
  const state = (/** @type {LoopLoad} */ loop) => {
    if (loop.stalledForMs > 0) return {text: `stalled for ${Math.floor(loop.stalledForMs / 1000)} s`, classes: 'bad-text'};
    return loop.full ? {text: 'full', classes: 'bad-text'} : 'running';
  };
  fillTable('loops', ['Loop', 'Load, %', 'State'], loops.map(loop => [
    loop.name === 'node' ? 'Node' : `I/O ${loop.name}`,
    loop.load === undefined ? '–' : Math.round(100 * loop.load), state(loop)]));
}

/** @param {WorkerLoad[]} workers */
function showWorkers(workers) {
  byId('workers-section').hidden = workers.length === 0;
  fillTable('workers', ['Worker', 'Load, %', 'Tells handled', 'Waiting bytes', 'State'], workers.map((worker, index) => {
    const stuck = `stuck for ${worker.stuckForMs / 1000} s in ${worker.stuckIn || 'a timer or a coroutine'}`;
    return [String(index), Math.round(100 * worker.load), worker.handled, worker.waitingBytes,
      worker.stuckForMs > 0 ? {text: stuck, classes: 'bad-text'} : 'running'];
  }));
}

/** @param {Shards} shards */
function showShards({types, unanswered}) {
  byId('shards-section').hidden = types.length === 0;
  const headings = ['Type', 'Running', 'Per host', 'Hosts', 'Suspended', 'Entities', 'Buffered bytes'];
  fillTable('shards', headings, types.map(type => {
    const {name, nodes} = type;
    const {text, tone} = shardState(type);
    const sum = (/** @type {'suspended' | 'entities' | 'bufferedBytes'} */ field) =>
      nodes.reduce((total, node) => total + node[field], 0);
    const shares = nodes.filter(node => node.host).map(node => node.shards);
    const perHost = [...new Set([Math.min(...shares), Math.max(...shares)])].join(' to ');
    return [name, {text, classes: `badge ${tone}`},
      shares.length > 0 ? perHost : '', shares.length, sum('suspended'), sum('entities'), sum('bufferedBytes')];
  }));
  fill('owner-type', [...new Set(types.map(type => type.name))].map(name => new Option(name, name)));
  fill('shards-note', unanswered.length > 0 ? [new Text(`No reply from ${listed(unanswered)}`)] : []);
}

/** @param {{text: string, tone: Tone}} state */
function showOwner({text, tone}) {
  fill('owner', [element('span', text, tone)]);
}

/** @param {Decision[]} decisions oldest first */
function showDecisions(decisions) {
  fillTable('decisions', ['Time (UTC)', 'Strategy', 'Decision', 'Reason', 'Downed'], decisions.map(one => [
    new Date(one.when_ms).toISOString().slice(0, 19).replace('T', ' '), one.strategy,
    one.decision + (one.dry_run ? ' (dry run)' : ''), `${one.trigger}: ${one.rule}`, listed(one.down),
  ]).reverse());
}

/** @param {string} text @param {Tone} tone @param {string} title for the tab, unless the page is live */
function showConnection(text, tone, title = text) {
  if (tone !== 'good') showTitle(title);
  fill('connection', [new Text(text)]);
  byId('connection').className = `badge ${tone}`;
  byId('view').classList.toggle('stale', tone !== 'good');
}

/** @param {Date | null} updated when the node last replied; null while the page is live, or has no data */
function showAge(updated) {
  const text = updated &&
      `Last update ${ageText(Date.now() - updated.getTime())} ago, at ${updated.toISOString().slice(11, 19)} UTC`;
  fill('age', text ? [new Text(text)] : []);
}
