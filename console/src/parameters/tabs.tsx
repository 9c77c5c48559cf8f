import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useCallback, useState } from 'react';
import { WhoCanUse, type ActionOption } from '../policy/WhoCanUse';
import { useSession } from '../session/context';
import { useMay } from '../session/useMay';
import { Choice } from '../ui/Choice';
import { Loaded, Loading } from '../ui/Loaded';
import { useLoad } from '../ui/useLoad';
import { send, type Tag } from '../values/api';
import { TagTable } from '../values/details';
import { tagRows, tagsInput } from '../values/fields';
import { PolicyPanel, type StoredPolicy } from '../values/PolicyPanel';
import { nameOf, parameterCall, pathsOf, type Parameter } from './api';

interface Props {
  parameter: Parameter;
}

function policyCall(ResourceArn: string) {
  return parameterCall('GetResourcePolicies', { ResourceArn });
}

/** A parameter has at most one resource policy. */
function usePolicyReader({ arn: ResourceArn, metadata, offers }: Parameter) {
  const { client } = useSession();
  return useCallback(
    async (signal?: AbortSignal): Promise<StoredPolicy> => {
      if (!offers('ssm:GetResourcePolicies')) return { text: '' };
      type Output = { Policies?: { Policy: string; PolicyId?: string; PolicyHash?: string }[] };
      const { Policies } = await send<Output>(client, policyCall(ResourceArn), signal);
      const { Policy: text, ...revision } = Policies?.[0] ?? { Policy: '' };
      const put = (Policy: string) => parameterCall('PutResourcePolicy', { ResourceArn, Policy, ...revision });
      return {
        text,
        put: offers('ssm:PutResourcePolicy') && metadata?.Tier !== 'Standard' ? put : undefined,
        remove:
          text && offers('ssm:DeleteResourcePolicy')
            ? parameterCall('DeleteResourcePolicy', { ResourceArn, ...revision })
            : undefined,
      };
    },
    [client, ResourceArn, metadata, offers],
  );
}

export function PolicyTab({ parameter, reload }: Props & { reload: () => void }) {
  const remark = parameter.metadata?.Tier === 'Standard' ? 'A policy needs the advanced tier.' : undefined;
  return (
    <PolicyPanel
      noun="parameter"
      arn={parameter.arn}
      name={nameOf(parameter)}
      read={usePolicyReader(parameter)}
      call={policyCall(parameter.arn)}
      remark={remark}
      reload={reload}
    />
  );
}

export function TagsTab({ parameter }: Props) {
  const { client } = useSession();
  const ResourceId = nameOf(parameter);
  const tags = useLoad(
    (signal) => {
      const call = parameterCall('ListTagsForResource', { ResourceType: 'Parameter', ResourceId });
      return send<{ TagList?: Tag[] }>(client, call, signal);
    },
    [client, ResourceId],
  );
  const named = { ResourceType: 'Parameter', ResourceId };
  return (
    <Loaded state={tags} what="the tags">
      {({ TagList }) => (
        <TagTable
          name={ResourceId}
          read={async () =>
            tagRows((await send<{ TagList?: Tag[] }>(client, parameterCall('ListTagsForResource', named))).TagList)
          }
          tags={TagList}
          reload={tags.reload}
          add={
            parameter.offers('ssm:AddTagsToResource')
              ? (rows) => parameterCall('AddTagsToResource', { ...named, Tags: tagsInput(rows) })
              : undefined
          }
          remove={
            parameter.offers('ssm:RemoveTagsFromResource')
              ? (TagKeys) => parameterCall('RemoveTagsFromResource', { ...named, TagKeys })
              : undefined
          }
        />
      )}
    </Loaded>
  );
}

const byName: [ActionOption, ...ActionOption[]] = [
  { value: 'ssm:GetParameter', label: 'Read the value' },
  { value: 'ssm:GetParameters', label: 'Read it in a batch' },
  { value: 'ssm:GetParameterHistory', label: 'Read all versions' },
  { value: 'ssm:PutParameter', label: 'Store a new value' },
  { value: 'ssm:DeleteParameter', label: 'Delete the parameter' },
];

const byPath: [ActionOption] = [{ value: 'ssm:GetParametersByPath', label: 'Read all below the path' }];

/** The owners of a prefix may not ask about the paths above it. */
function PathReaders({ arn }: { arn: string }) {
  const may = useMay(['kmsd:ExplainAccess'], arn);
  if (may.loading) return <Loading what="your permissions" />;
  if (!may('kmsd:ExplainAccess')) return <Alert>To learn who can read through this path, ask an administrator.</Alert>;
  return <WhoCanUse resource={arn} noun="path" actions={byPath} />;
}

/** GetParametersByPath is authorized on the path alone, so each path above the parameter has its own readers. */
export function AccessTab({ parameter }: Props) {
  const [path, setPath] = useState('');
  const read = usePolicyReader(parameter);
  const policy = useLoad((signal) => read(signal), [read]).data?.text;
  // Policies see a path as the caller writes it, with or without a final slash.
  const paths = ['/', ...pathsOf(nameOf(parameter)).flatMap((each) => [`${each}/`, each])].toReversed();
  const options = { '': 'By its name', ...Object.fromEntries(paths.map((each) => [each, `Through the path ${each}`])) };
  const pathArn = parameter.arn.slice(0, parameter.arn.indexOf('/')) + path;
  return (
    <SpaceBetween size="m">
      <div key="way">
        <div style={{ maxWidth: 480 }}>
          <Choice label="How it is read" options={options} value={path} onChange={setPath} />
        </div>
        <Box variant="small">
          Whoever may read a path above the parameter gets it too, whatever policies say about its name.
        </Box>
      </div>
      {path && parameter.metadata?.Type === 'SecureString' && (
        <Alert key="key">
          To decrypt the value, these readers also need kms:Decrypt, which this list does not check.
        </Alert>
      )}
      {path ? (
        <PathReaders key={path} arn={pathArn} />
      ) : (
        <WhoCanUse key="name" resource={parameter.arn} noun="parameter" actions={byName} policy={policy} />
      )}
    </SpaceBetween>
  );
}
