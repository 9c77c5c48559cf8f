// The responses of /v1/status, /v1/members and /v1/traffic. wire/admin documents the members.

export interface Fix {
  warning: string;
  command?: string;
  /** Earlier releases send none. */
  level?: 'warning' | 'failed';
}

export interface Volume {
  holds: string[];
  freeBytes: number;
  sizeBytes: number;
  full?: string;
}

export interface Quorum {
  voters: number;
  healthyVoters: number;
  neededVoters: number;
  failureTolerance: number;
}

export interface KeyCount {
  keys: number;
  keyMaterials: number;
  values?: number;
}

/** What a node reports about itself. */
export interface NodeReport {
  name?: string;
  role: string;
  release?: string;
  notReady?: string[];
  warnings?: string[];
  fixes?: Fix[];
  volumes?: Volume[];
  certificateExpires?: string;
  apiCertificateExpires?: string;
}

export interface Status extends NodeReport {
  clusterId: string;
  nodeId: string;
  ready: boolean;
  clusterVersion: number;
  term: number;
  seal: string;
  leaderId?: string;
  quorum?: Quorum;
  lease?: { mode: string; remainingMilliseconds: number };
  backupRecipients?: string[];
  lastBackup?: string;
  unbacked?: KeyCount;
  onlyOnNodes?: KeyCount;
}

export interface Member extends NodeReport {
  memberId: string;
  address?: string;
  site?: string;
  nonVoter?: boolean;
  healthy: boolean;
  lastContactMilliseconds?: number;
  lagEntries?: number;
  leaseMilliseconds?: number;
  staleReadsUntil?: string;
}

export interface Members {
  members: Member[];
  quorum: Quorum;
  criticalSites?: string[];
}

export interface Minute {
  start: string;
  requests?: number;
  errors?: number;
  p50Milliseconds?: number;
  p99Milliseconds?: number;
}

export interface Traffic {
  nodes?: { memberId: string; name?: string; minutes?: Minute[] }[];
}

export function nameOf({ name, memberId }: { name?: string; memberId: string }): string {
  return name ?? memberId;
}

export function byName<Node extends { name?: string; memberId: string }>(nodes: Node[]): Node[] {
  return nodes.toSorted((a, b) => nameOf(a).localeCompare(nameOf(b), 'en', { numeric: true }));
}

/** Says which site's loss would end the quorum, if there are sites and a quorum. */
export function describeSites({ members, quorum, criticalSites = [] }: Members): string | undefined {
  if (!members.some(({ site }) => site) || quorum.healthyVoters < quorum.neededVoters) return undefined;
  if (criticalSites.length > 0) return `Losing site ${criticalSites.join(' or ')} would end the quorum.`;
  if (members.some(({ site, nonVoter }) => !site && !nonVoter)) return 'Some members have no site.';
  return 'The quorum survives the loss of any one site.';
}

/** Describes the answering node as a member, for when the cluster cannot list them. */
export function asMember(status: Status): Member {
  const leaseMilliseconds = status.lease?.remainingMilliseconds;
  return { ...status, memberId: status.nodeId, healthy: status.ready, leaseMilliseconds };
}

/** Returns each warning once, with the names of the nodes that report it. Failures come first. */
export function warningsOf(nodes: Member[]): (Fix & { nodes: string[] })[] {
  const found = new Map<string, Fix & { nodes: string[] }>();
  for (const node of nodes) {
    for (const fix of node.fixes ?? node.warnings?.map((warning) => ({ warning })) ?? []) {
      const names = new Set([...(found.get(fix.warning)?.nodes ?? []), nameOf(node)]);
      found.set(fix.warning, { ...fix, nodes: [...names].sort() });
    }
  }
  return [...found.values()].sort((a, b) => Number(b.level === 'failed') - Number(a.level === 'failed'));
}
