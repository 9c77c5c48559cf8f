import Alert from '@cloudscape-design/components/alert';
import Link from '@cloudscape-design/components/link';
import { Lines } from '../policy/Lines';
import { useSession } from '../session/context';
import { useLoad } from '../ui/useLoad';
import { describeKey, relatedKeys, type KeyMetadata, type RelatedKey } from './api';
import { keyHref } from './links';

/** Names the other keys of a multi-Region set, except those that are known to have stopped. */
export function WorkingReplicas({ metadata }: { metadata: KeyMetadata }) {
  const { client } = useSession();
  const { data } = useLoad(
    (signal) => {
      const describe = ({ Arn, Region }: RelatedKey) =>
        describeKey(client, Arn, { region: Region, signal }).catch(() => undefined);
      return Promise.all(relatedKeys(metadata).map(describe));
    },
    [client, metadata],
  );
  const working = relatedKeys(metadata)
    .map((key, index) => ({ ...key, state: data?.[index]?.KeyState }))
    .filter(({ Arn, state }) => Arn !== metadata.Arn && state !== 'Disabled' && !state?.startsWith('Pending'));
  if (working.length === 0) return null;
  const links = working.map(({ Region, state }) => (
    <>
      <Link variant="primary" href={keyHref(metadata.KeyId, { region: Region })}>
        {Region}
      </Link>
      {!state && ', if it is enabled'}
    </>
  ));
  return (
    <Alert type="warning" header="Related keys in other Regions keep working">
      They have the same material. To stop all use, disable each of them too:
      <Lines items={links} />
    </Alert>
  );
}
