// SPDX-License-Identifier: Apache-2.0
// Turns the node's replies into what the page shows. No DOM.

/**
 * @typedef {{node: string, nodeUid: string, status: string, roles: string[]}} Member
 * @typedef {{node: string, observedBy: string[]}} Unreachable
 * @typedef {{selfNode: string, leader?: string, oldest?: string, members: Member[], unreachable: Unreachable[]}} Members
 * @typedef {{node: string, reason: string, advice: string, terminating: boolean}} AwaitedNode
 * @typedef {{reason: string, advice: string, nodes: AwaitedNode[]}} JoinWait
 * @typedef {{converged: boolean, notSeen: string[], unreachable: {node: string, blocks: boolean}[],
 *            leaderWaitsFor: string[], resolverWaitsFor?: string, joinWait?: JoinWait, recentDownings?: Downing[]}} Why
 * @typedef {{node: string, downedAt: string, backAt?: string}} Downing
 * @typedef {{when_ms: number, strategy: string, trigger: string, decision: string, rule: string, down: string[],
 *            dry_run: boolean}} Decision
 * @typedef {{node: string, host: boolean, shards: number, suspended: number, entities: number, bufferedBytes: number}} ShardNode
 * @typedef {{name: string, dataCenter: string, count: number, running: number, nodes: ShardNode[]}} ShardType
 * @typedef {{types: ShardType[], unanswered: string[]}} Shards
 * @typedef {{node: string, nodeUid: string, appVersion: string, musterVersion?: string}} Versions
 * @typedef {{node: string, nodeUid: string, metadata: Record<string, string>}} Metadata
 * @typedef {{load: number, handled: number, waitingBytes: number, stuckForMs: number, stuckIn: string}} WorkerLoad
 * @typedef {{name: string, load?: number, full: boolean, stalledForMs: number}} LoopLoad
 * @typedef {{type: string, shard: number, owner?: string, reachable?: boolean}} Owner
 * @typedef {{sent: number, delivered: number, dropped: number, refused: number, timedOut: number, failed: number}} Traffic
 * @typedef {Record<string, string | number>} ActivityRow
 * @typedef {Record<'types' | 'slowest' | 'busiest' | 'stores', ActivityRow[]> & {needsToken?: true}} Activity
 * @typedef {{cause: string, name: string, text: string, node?: string}} Problem
 * @typedef {'bad' | 'moving' | 'good'} Tone
 * @typedef {{address: string, status: string, tone: Tone, notes: string[], roles: string[], shards: string[],
 *            muster: string, application: string, metadata: [string, string][]}} MemberRow
 */

const NAMES_LISTED_MAX = 5;
const UNSET_VERSION = '0.0.0';
/** By these roles muster tells the other members its settings. */
const OWN_ROLE_PREFIX = 'muster:';
const NON_VOTING_ROLE = 'muster:non-voting';
const collator = new Intl.Collator('en', {numeric: true});

/**
 * "host:port" of "protocol://system@host:port#uid".
 * @param {string} address @returns {string}
 */
function hostPort(address) {
  return address.slice(address.indexOf('@') + 1).replace(/#-?\d+$/, '');
}

/** @param {string} address @returns {string} */
function clusterName(address) {
  return /:\/\/([^@]*)@/.exec(address)?.[1] ?? 'muster';
}

/** @param {string[]} addresses @returns {string} */
function listed(addresses) {
  const more = addresses.length - NAMES_LISTED_MAX;
  return addresses.slice(0, NAMES_LISTED_MAX).map(hostPort).join(', ') + (more > 0 ? ` and ${more} more` : '');
}

/** @param {Members} members @returns {boolean} */
function hasJoined(members) {
  return members.members.some(member => member.node === members.selfNode);
}

/**
 * A member keeps the status Up until it is downed, even if it is dead.
 * @param {Members} members @returns {number}
 */
function healthyCount(members) {
  const unreachable = new Set(members.unreachable.map(one => one.node));
  return members.members.filter(member => member.status === 'Up' && !unreachable.has(member.node)).length;
}

/**
 * A shard that runs nowhere serves nobody, for whatever reason.
 * @param {ShardType} type @returns {{text: string, tone: Tone}}
 */
function shardState({count, running}) {
  if (running >= count) return {text: `${running} of ${count}`, tone: 'good'};
  return {text: `${running} of ${count}` + (running === 0 ? ', runs nowhere' : ''), tone: 'bad'};
}

/**
 * A type whose nodes have all fallen silent is in no reply. It stays listed, as running nowhere.
 * @param {Shards} now @param {Shards} before @returns {Shards}
 */
function withSilentTypes(now, before) {
  const silent = before.types.filter(type => type.nodes.every(one => now.unanswered.includes(one.node)) &&
    !now.types.some(other => other.name === type.name && other.dataCenter === type.dataCenter));
  const idle = {host: false, shards: 0, suspended: 0, entities: 0, bufferedBytes: 0};
  const kept = silent.map(type => ({...type, running: 0, nodes: type.nodes.map(one => ({...one, ...idle}))}));
  return {...now, types: [...now.types, ...kept]};
}

/** @param {Owner} found @returns {{text: string, tone: Tone}} */
function ownerState({type, shard, owner, reachable}) {
  const subject = `Shard ${shard} of ${type}`;
  if (!owner) return {text: `${subject} has no owner`, tone: 'bad'};
  if (!reachable) return {text: `${subject} belongs to ${hostPort(owner)}, which is unreachable`, tone: 'bad'};
  return {text: `${subject} runs on ${hostPort(owner)}`, tone: 'good'};
}

/**
 * Members that need attention come first.
 * @param {Members} members @param {Shards} shards @param {Versions[]} versions @param {Metadata[]} metadata
 * @returns {MemberRow[]}
 */
function memberRows(members, shards, versions, metadata = []) {
  const metadataOf = new Map(metadata.map(one => [`${one.node}#${one.nodeUid}`, one.metadata]));
  const versionsOf = new Map(versions.map(one => [`${one.node}#${one.nodeUid}`, one]));
  const unreachable = new Set(members.unreachable.map(one => one.node));
  const marks = Object.entries({leader: members.leader, oldest: members.oldest, 'this node': members.selfNode});
  const types = shards.types.map(type => ({name: type.name, of: new Map(type.nodes.map(one => [one.node, one]))}));
  const rows = members.members.map(({node, nodeUid, status, roles}) => {
    const known = versionsOf.get(`${node}#${nodeUid}`);
    const isBad = unreachable.has(node) || status === 'Down';
    return /** @type {MemberRow} */ ({
      address: hostPort(node),
      status: unreachable.has(node) ? `${status}, unreachable` : status,
      tone: isBad ? 'bad' : status === 'Up' ? 'good' : 'moving',
      notes: [...marks.filter(([, address]) => address === node).map(([mark]) => mark),
        ...roles.includes(NON_VOTING_ROLE) ? ['non-voting'] : []],
      roles: roles.filter(role => !role.startsWith(OWN_ROLE_PREFIX)),
      muster: known?.musterVersion ?? '',
      application: known?.appVersion === UNSET_VERSION ? '' : known?.appVersion ?? '',
      metadata: Object.entries(metadataOf.get(`${node}#${nodeUid}`) ?? {}),
      shards: types.flatMap(({name, of}) => of.get(node)?.host ? [`${name}: ${of.get(node)?.shards}`] : []),
    });
  });
  const rank = {bad: 0, moving: 1, good: 2};
  return rows.sort((a, b) => rank[a.tone] - rank[b.tone] || collator.compare(a.address, b.address));
}

/**
 * Only muster's own advice has commands. Other lines may quote a peer.
 * @typedef {{text: string, isAdvice: boolean}} WaitLine
 */

/** @param {string[]} facts @param {string[]} advice @returns {WaitLine[]} without the empty ones */
function waitLines(facts, advice = []) {
  return [...facts.map(text => ({text, isAdvice: false})), ...advice.map(text => ({text, isAdvice: true}))]
      .filter(line => line.text);
}

/** @param {JoinWait} wait @returns {WaitLine[]} */
function joinWaitLines({reason, advice, nodes}) {
  const more = nodes.length - NAMES_LISTED_MAX;
  const waitsFor = (/** @type {AwaitedNode} */ one) =>
    `Waits for ${hostPort(one.node)}: ${one.reason}` + (one.terminating && one.advice ? `; ${one.advice}` : '');
  return waitLines([
    `This node is in no cluster: ${reason}`,
    ...nodes.slice(0, NAMES_LISTED_MAX).map(waitsFor),
    more > 0 ? `Waits for ${more} more` : '',
  ], advice ? [`Advice: ${advice}`] : []);
}

/** @param {Members} members @param {Why} why @returns {WaitLine[]} empty if the cluster waits for nothing */
function reasons(members, why) {
  if (!hasJoined(members)) return why.joinWait ? joinWaitLines(why.joinWait) : waitLines(['This node is in no cluster']);
  const blocking = why.unreachable.filter(one => one.blocks).map(one => one.node);
  return waitLines([
    blocking.length > 0 ? `Unreachable, and neither back nor downed yet: ${listed(blocking)}` : '',
    why.resolverWaitsFor ? why.resolverWaitsFor[0].toUpperCase() + why.resolverWaitsFor.slice(1) : '',
    why.notSeen.length > 0 ? `Yet to confirm the latest state: ${listed(why.notSeen)}` : '',
  ], why.leaderWaitsFor.map(sentence => `Leader: ${sentence}`));
}

/** @param {Problem[]} problems @returns {string} their causes in a few words, or nothing */
function trouble(problems) {
  const causes = [...new Set(problems.map(one => one.cause))];
  return (causes[0] ?? '') + (causes.length > 1 ? ` and ${causes.length - 1} more` : '');
}

/**
 * Green means that all is well, so it needs the list of problems, and every member Up.
 * @param {Members} members @param {Why} why @param {Problem[] | null} problems null until they are known
 * @returns {{text: string, tone: Tone | ''}}
 */
function clusterState(members, why, problems) {
  if (!hasJoined(members)) return {text: 'Not joined', tone: why.joinWait?.advice ? 'bad' : 'moving'};
  if (!why.converged) return {text: 'Not converged', tone: 'bad'};
  if (healthyCount(members) < members.members.length) return {text: 'Converged', tone: 'moving'};
  return {text: 'Converged', tone: problems?.length === 0 ? 'good' : ''};
}

/** @param {number} ms @returns {string} */
function ageText(ms) {
  const seconds = Math.floor(ms / 1000);
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7200 ? `${Math.floor(seconds / 60)} min` : `${Math.floor(seconds / 3600)} h`;
}

/**
 * Without the tells that pages like this one cause on any member.
 * @param {string} metrics in the Prometheus text format @returns {Traffic}
 */
function trafficCounters(metrics) {
  const sum = (/** @type {string} */ name) =>
    [...metrics.matchAll(new RegExp(`^muster_${name}\\w*(?:\\{.*\\})? (\\S+)$`, 'gm'))]
        .reduce((total, [, value]) => total + Number(value), 0);
  return {
    sent: sum('transport_tells_sent') - sum('node_reports_sent'),
    delivered: sum('transport_tells_delivered') - sum('node_reports_delivered'),
    dropped: sum('transport_tells_dropped'), refused: sum('transport_tells_refused'),
    timedOut: sum('node_asks_timed_out'), failed: sum('sharding_asks_failed'),
  };
}

/**
 * A report is counted just before the transport counts its tell, so a difference may dip for a moment.
 * @param {Traffic} before @param {Traffic} after @returns {Traffic} `after`, but nowhere below `before`
 */
function neverFalling(before, after) {
  return {...after, sent: Math.max(before.sent, after.sent), delivered: Math.max(before.delivered, after.delivered)};
}

/** @param {Traffic} before @param {Traffic} after @param {number} seconds @returns {Traffic | null} null after a restart */
function trafficRates(before, after, seconds) {
  const rates = {...after};
  for (const kind of /** @type {(keyof Traffic)[]} */ (Object.keys(rates))) rates[kind] = (after[kind] - before[kind]) / seconds;
  return Object.values(rates).every(value => value >= 0) ? rates : null;
}
