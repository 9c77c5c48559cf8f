import { Lines } from '../policy/Lines';
import { PrincipalName } from '../policy/PrincipalName';
import { formatCount } from '../ui/format';
import type { KeyMetadata } from './api';
import { distinct, type Holder } from './holder';
import { directActions, isLookup } from './rights';

const words: Record<string, string | undefined> = {
  ReEncryptFrom: 'decrypt',
  ReEncryptTo: 'encrypt',
  GenerateMac: 'sign',
  VerifyMac: 'verify',
  DeriveSharedSecret: 'agree on keys',
};

/** Returns the kind of an operation, in the words of kmsd key show. */
function wordOf(operation: string): string {
  return operation.startsWith('GenerateDataKey') ? 'encrypt' : (words[operation] ?? operation.toLowerCase());
}

/** Returns a text such as "decrypt; through secrets", or an empty one for unlimited use. */
function limitsOf({ operations, through, conditional }: Holder, key: KeyMetadata): string {
  const needed = directActions(key).filter((action) => !isLookup(action));
  const hasAll = needed.every((action) => operations.includes(action.replace('kms:', '')));
  const uses = operations.filter((operation) => !isLookup(`kms:${operation}`));
  const kinds = uses.length > 0 ? distinct(uses.map(wordOf)) : [...operations];
  const limits = [
    !hasAll && kinds.sort().join(', '),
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
