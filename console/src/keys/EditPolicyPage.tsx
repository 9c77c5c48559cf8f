import Alert from '@cloudscape-design/components/alert';
import { useSession } from '../session/context';
import type { PageProps } from '../shell/router';
import { Loaded } from '../ui/Loaded';
import { Page } from '../ui/Page';
import { useLoad } from '../ui/useLoad';
import { getPolicy, type KeyMetadata } from './api';
import { keyHref, keysCrumb } from './links';
import { LoadedKey } from './LoadedKey';
import { PolicyForm } from './PolicyForm';
import { useKey } from './useKey';

function StoredPolicy({ metadata, name }: { metadata: KeyMetadata; name: string }) {
  const { client } = useSession();
  const policy = useLoad((signal) => getPolicy(client, metadata.Arn, signal), [client, metadata.Arn]);
  return (
    <Loaded state={policy} what="the key policy">
      {(stored) => <PolicyForm metadata={metadata} name={name} stored={stored} />}
    </Loaded>
  );
}

export default function EditPolicyPage({ params: { keyId = '' } }: PageProps) {
  const state = useKey(keyId);
  const parent = { text: state.data?.name ?? 'Key', href: keyHref(keyId, { tab: 'policy' }) };
  return (
    <Page
      title="Edit key policy"
      description={
        state.data && (
          <span className="wrap">
            For the key {state.data.name}. Nothing changes until you have reviewed and saved it.
          </span>
        )
      }
      parents={[keysCrumb(), parent]}
    >
      <LoadedKey state={state}>
        {({ metadata, name, offers, sharesOnlyWithApps }) =>
          offers('kms:GetKeyPolicy') && offers('kms:PutKeyPolicy') && !sharesOnlyWithApps ? (
            <StoredPolicy metadata={metadata} name={name} />
          ) : (
            <Alert type="warning" header="You do not have permission to edit this policy">
              Ask an administrator of the key for kms:GetKeyPolicy and kms:PutKeyPolicy.
            </Alert>
          )
        }
      </LoadedKey>
    </Page>
  );
}
