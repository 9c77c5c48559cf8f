import type { Fix, GetStatusResponse, ListMembersResponse, Member } from '../api/admin.gen';

export function nameOf({ name, memberId }: { name?: string; memberId: string }): string {
  return name ?? memberId;
}

export function byName<Node extends { name?: string; memberId: string }>(nodes: Node[]): Node[] {
  return nodes.toSorted((a, b) => nameOf(a).localeCompare(nameOf(b), 'en', { numeric: true }));
}

/** Says which site's loss would end the quorum, if there are sites and a quorum. */
export function describeSites({ members, quorum, criticalSites = [] }: ListMembersResponse): string | undefined {
  if (!members?.some(({ site }) => site) || quorum.healthyVoters < quorum.neededVoters) return undefined;
  if (criticalSites.length > 0) return `Losing site ${criticalSites.join(' or ')} would end the quorum.`;
  if (members.some(({ site, nonVoter }) => !site && !nonVoter)) return 'Some members have no site.';
  return 'The quorum survives the loss of any one site.';
}

/** Describes the answering node as a member, for when the cluster cannot list them. */
export function asMember(status: GetStatusResponse): Member {
  const leaseMilliseconds = status.lease?.remainingMilliseconds;
  return { address: '', version: 0, ...status, memberId: status.nodeId, healthy: status.ready, leaseMilliseconds };
}

/** Returns each warning once, with the names of the nodes that report it. Failures come first. */
export function warningsOf(nodes: Member[]): (Fix & { nodes: string[] })[] {
  const found = new Map<string, Fix & { nodes: string[] }>();
  for (const node of nodes) {
    for (const fix of node.fixes ?? []) {
      const names = new Set([...(found.get(fix.warning)?.nodes ?? []), nameOf(node)]);
      found.set(fix.warning, { ...fix, nodes: [...names].sort() });
    }
  }
  return [...found.values()].sort((a, b) => Number(b.level === 'failed') - Number(a.level === 'failed'));
}
