import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { WhoCanUse, type ActionOption } from '../policy/WhoCanUse';
import { useSession } from '../session/context';
import { Choice } from '../ui/Choice';
import { Loaded } from '../ui/Loaded';
import { useLoad } from '../ui/useLoad';
import { send, type Tag } from '../values/api';
import { PolicyPanel, TagTable } from '../values/details';
import { nameOf, parameterCall, pathsOf, type Parameter } from './api';

interface Props {
  parameter: Parameter;
}

function policyCall(ResourceArn: string) {
  return parameterCall('GetResourcePolicies', { ResourceArn });
}

/** A parameter has at most one resource policy. */
function usePolicy({ arn, offers }: Parameter) {
  const { client } = useSession();
  const readable = offers('ssm:GetResourcePolicies');
  return useLoad(
    async (signal) => {
      if (!readable) return '';
      const { Policies } = await send<{ Policies?: { Policy: string }[] }>(client, policyCall(arn), signal);
      return Policies?.[0]?.Policy ?? '';
    },
    [client, arn, readable],
  );
}

export function PolicyTab({ parameter }: Props) {
  return <PolicyPanel noun="parameter" policy={usePolicy(parameter)} call={policyCall(parameter.arn)} />;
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
  return (
    <Loaded state={tags} what="the tags">
      {({ TagList }) => <TagTable tags={TagList} />}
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

/** GetParametersByPath is authorized on the path alone, so each path above the parameter has its own readers. */
export function AccessTab({ parameter }: Props) {
  const [path, setPath] = useState('');
  const policy = usePolicy(parameter).data;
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
        <WhoCanUse key={path} resource={pathArn} noun="path" actions={byPath} />
      ) : (
        <WhoCanUse key="name" resource={parameter.arn} noun="parameter" actions={byName} policy={policy} />
      )}
    </SpaceBetween>
  );
}
