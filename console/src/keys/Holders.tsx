import { Lines } from '../policy/Lines';
import { PrincipalName } from '../policy/PrincipalName';
import { formatCount } from '../ui/format';
import type { KeyMetadata } from './api';
import { directActions, type Right } from './rights';

/** What one principal is allowed. */
export interface Holder {
  arn: string;
  /** Replaces the kind that the ARN implies. */
  kind?: string;
  operations: string[];
  /** The services without which it lacks some of those. */
  through: string[];
  conditional: boolean;
}

const distinct = (texts: string[]) => [...new Set(texts)];

function holderOf(arn: string, rights: Right[]): Holder {
  const direct = new Set(rights.filter(({ use }) => !use.through).map(({ use }) => use.action));
  const counting = rights.filter(({ use }) => !use.through || !direct.has(use.action));
  const isRoot = rights.some(({ principal, external }) => principal.type === 'Root' && !external);
  return {
    arn,
    kind: isRoot ? 'Root user' : undefined,
    operations: distinct(counting.map(({ use }) => use.action.replace('kms:', ''))),
    through: distinct(counting.flatMap(({ use }) => use.through ?? [])),
    conditional: counting.some((right) => right.if?.length),
  };
}

export function holdersOf(rights: Right[]): Holder[] {
  const byArn = new Map<string, Right[]>(rights.map(({ principal }) => [principal.arn, []]));
  for (const right of rights) byArn.get(right.principal.arn)?.push(right);
  return Array.from(byArn, ([arn, own]) => holderOf(arn, own)).sort((a, b) => a.arn.localeCompare(b.arn));
}

const words: Record<string, string | undefined> = {
  ReEncryptFrom: 'decrypt',
  ReEncryptTo: 'encrypt',
  GenerateMac: 'sign',
  VerifyMac: 'verify',
  DeriveSharedSecret: 'agree on keys',
  GetPublicKey: 'look up',
};

/** Returns the kind of an operation, in the words of kmsd key show. */
function wordOf(operation: string): string {
  return operation.startsWith('GenerateDataKey') ? 'encrypt' : (words[operation] ?? operation.toLowerCase());
}

/** Returns a text such as "decrypt; through secrets", or an empty one for unlimited use. */
function limitsOf({ operations, through, conditional }: Holder, key: KeyMetadata): string {
  const needed = directActions(key).filter((action) => action !== 'kms:GetPublicKey');
  const hasAll = needed.every((action) => operations.includes(action.replace('kms:', '')));
  const limits = [
    !hasAll && distinct(operations.map(wordOf)).sort().join(', '),
    through.length > 0 && `through ${through.join(' and ')}`,
    conditional && 'under conditions',
  ];
  return limits.filter(Boolean).join('; ');
}

export function Holders({ holders, metadata, max = 20 }: { holders: Holder[]; metadata: KeyMetadata; max?: number }) {
  const lines = holders.slice(0, max).map((holder) => {
    const limits = limitsOf(holder, metadata);
    return (
      <>
        <PrincipalName inline arn={holder.arn} kind={holder.kind} />
        {limits && ` (${limits})`}
      </>
    );
  });
  const rest = holders.length > max ? [`and ${formatCount(holders.length - max)} more`] : [];
  return <Lines items={[...lines, ...rest]} />;
}
