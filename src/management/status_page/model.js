// SPDX-License-Identifier: Apache-2.0
// Turns the node's replies into what the page shows. No DOM.

/**
 * @typedef {{node: string, status: string, roles: string[]}} Member
 * @typedef {{node: string, observedBy: string[]}} Unreachable
 * @typedef {{selfNode: string, leader?: string, oldest?: string, members: Member[], unreachable: Unreachable[]}} Members
 * @typedef {{converged: boolean, notSeen: string[], unreachable: {node: string, blocks: boolean}[],
 *            leaderWaitsFor: string[], resolverWaitsFor?: string}} Why
 * @typedef {{when_ms: number, strategy: string, trigger: string, decision: string, rule: string, down: string[],
 *            dry_run: boolean}} Decision
 * @typedef {{node: string, host: boolean, shards: number, suspended: number, entities: number, bufferedBytes: number}} ShardNode
 * @typedef {{name: string, count: number, running: number, nodes: ShardNode[]}} ShardType
 * @typedef {{types: ShardType[], unanswered: string[]}} Shards
 * @typedef {{sent: number, delivered: number, dropped: number, refused: number}} Tells
 * @typedef {'bad' | 'moving' | 'good'} Tone
 * @typedef {{address: string, status: string, tone: Tone, notes: string[], roles: string[], shards: string[]}} MemberRow
 */

const NAMES_LISTED_MAX = 5;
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
 * Members that need attention come first.
 * @param {Members} members @param {Shards} shards @returns {MemberRow[]}
 */
function memberRows(members, shards) {
  const unreachable = new Set(members.unreachable.map(one => one.node));
  const marks = Object.entries({leader: members.leader, oldest: members.oldest, 'this node': members.selfNode});
  const types = shards.types.map(type => ({name: type.name, of: new Map(type.nodes.map(one => [one.node, one]))}));
  const rows = members.members.map(({node, status, roles}) => {
    const isBad = unreachable.has(node) || status === 'Down';
    return /** @type {MemberRow} */ ({
      address: hostPort(node),
      status: unreachable.has(node) ? `${status}, unreachable` : status,
      tone: isBad ? 'bad' : status === 'Up' ? 'good' : 'moving',
      notes: marks.filter(([, address]) => address === node).map(([mark]) => mark),
      roles,
      shards: types.flatMap(({name, of}) => of.get(node)?.host ? [`${name}: ${of.get(node)?.shards}`] : []),
    });
  });
  const rank = {bad: 0, moving: 1, good: 2};
  return rows.sort((a, b) => rank[a.tone] - rank[b.tone] || collator.compare(a.address, b.address));
}

/** @param {Members} members @param {Why} why @returns {string[]} empty if the cluster has converged */
function reasons(members, why) {
  if (!hasJoined(members)) return ['This node is not a member of a cluster. Its log says which seeds it tries.'];
  if (why.converged) return [];
  const blocking = why.unreachable.filter(one => one.blocks).map(one => one.node);
  return [
    blocking.length > 0 ? `Unreachable, and neither back nor downed yet: ${listed(blocking)}` : '',
    why.notSeen.length > 0 ? `Yet to confirm the latest state: ${listed(why.notSeen)}` : '',
    ...why.leaderWaitsFor.slice(0, NAMES_LISTED_MAX).map(sentence => `Leader: ${sentence}`),
    why.resolverWaitsFor ? `Split-brain resolver: ${why.resolverWaitsFor}` : '',
  ].filter(Boolean);
}

/** @param {string} metrics in the Prometheus text format @returns {Tells} */
function tellCounters(metrics) {
  const totals = {sent: 0, delivered: 0, dropped: 0, refused: 0};
  const samples = /^muster_transport_tells_(sent|delivered|dropped|refused)\w*(?:\{.*\})? (\S+)$/gm;
  for (const [, kind, value] of metrics.matchAll(samples)) totals[/** @type {keyof Tells} */ (kind)] += Number(value);
  return totals;
}

/** @param {Tells} before @param {Tells} after @param {number} seconds @returns {Tells | null} null after a restart */
function tellRates(before, after, seconds) {
  const rate = (/** @type {keyof Tells} */ kind) => (after[kind] - before[kind]) / seconds;
  const rates = {sent: rate('sent'), delivered: rate('delivered'), dropped: rate('dropped'), refused: rate('refused')};
  return Object.values(rates).every(value => value >= 0) ? rates : null;
}
