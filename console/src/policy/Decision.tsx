import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import SpaceBetween from '@cloudscape-design/components/space-between';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import type { ExplainResponse, Repair } from '../api/admin.gen';
import { repairCli } from '../ui/cli';
import { Code } from '../ui/Code';
import { Table, type TableProps } from '../ui/Table';
import { policyName, statementName } from './access';
import { PrincipalName } from './PrincipalName';

type Policy = NonNullable<ExplainResponse['policies']>[number];

const kinds: Record<string, string> = {
  identity: 'Identity policy',
  boundary: 'Permissions boundary',
  session: 'Session policy',
  key: 'Key policy',
  trust: 'Trust policy',
  resource: 'Resource policy',
};

/** Reports whether a key policy has a matching Allow, such as the one for the account, but IAM has decided. */
function defersToIam({ kind, allows, denies }: Policy, { ground = '' }: ExplainResponse): boolean {
  const iamDecided = ['identity-based policy', 'permissions boundary', 'session policy'].includes(ground);
  return kind === 'key' && allows && !denies && iamDecided;
}

function reason(explanation: ExplainResponse): string {
  const { allowed, statement, grant, ground, principal, resource, policies } = explanation;
  if (statement) {
    const verb = allowed ? 'allowed' : 'denied';
    return `It is ${verb} by ${statementName(statement)} in ${policyName(statement)}.`;
  }
  if (grant) return 'It is allowed by a grant.';
  if (allowed)
    return principal.type === 'Root' ? "It is allowed for the account's root user." : 'No policy forbids it.';
  if (ground === 'resource-based policy' && resource.includes(':kms:')) return 'The key policy does not allow it.';
  const lacking = `No ${ground ?? 'policy'} allows it.`;
  const defers = policies?.some((policy) => defersToIam(policy, explanation));
  return defers ? `The key policy defers to IAM. ${lacking}` : lacking;
}

function says(policy: Policy, explanation: ExplainResponse) {
  const { allows, denies } = policy;
  if (defersToIam(policy, explanation)) return <StatusIndicator type="info">Defers to IAM</StatusIndicator>;
  if (denies) return <StatusIndicator type="error">Denies</StatusIndicator>;
  return allows ? (
    <StatusIndicator>Allows</StatusIndicator>
  ) : (
    <StatusIndicator type="stopped">No statement applies</StatusIndicator>
  );
}

const columns = (explanation: ExplainResponse): TableProps.ColumnDefinition<Policy>[] => [
  { header: 'Evaluated', cell: ({ kind }) => kinds[kind] ?? kind, isRowHeader: true },
  { header: 'Name', cell: ({ policy }) => <span className="wrap">{policy.split('/').at(-1)}</span>, minWidth: 120 },
  { header: 'Result', cell: (policy) => says(policy, explanation), minWidth: 120 },
];

function Grant({ grant }: { grant: NonNullable<ExplainResponse['grant']> }) {
  const items = [
    { label: 'Grant', value: <span className="wrap">{grant.name ? `${grant.name} (${grant.id})` : grant.id}</span> },
    { label: 'Grantee', value: <PrincipalName arn={grant.granteePrincipal} inline /> },
    { label: 'Operations', value: grant.operations?.join(', ') },
  ];
  return <KeyValuePairs items={items} />;
}

function verdict({ allowed, action, key, obstacle }: ExplainResponse) {
  if (!allowed) return { type: 'error', header: `${action} is denied` } as const;
  if (key && !key.allowed)
    return { type: 'warning', header: `${action} is allowed, but the use of its KMS key is not` } as const;
  if (obstacle) return { type: 'warning', header: `${action} is allowed, but fails while ${obstacle}` } as const;
  return { type: 'success', header: `${action} is allowed` } as const;
}

function RepairCommand({ repair }: { repair: Repair }) {
  return (
    <div>
      <Box variant="p">
        <span className="wrap">
          {repair.mayRun ? 'You' : "The account's administrator"} can let {repair.effect}:
        </span>
      </Box>
      <Code text={repairCli(repair.arguments ?? [])} label="Command that allows it" />
    </div>
  );
}

/** Shows whether an action is allowed, the statement or grant that decides, and the commands that would allow it. */
export function Decision({ explanation }: { explanation: ExplainResponse }) {
  const { action, statement, grant, policies, absentContextKeys = [], key, repairs = [] } = explanation;
  return (
    <SpaceBetween size="m">
      <Alert {...verdict(explanation)}>
        <div className="wrap">{reason(explanation)}</div>
        {absentContextKeys.length > 0 && (
          <div className="wrap">This is the result for a request without {absentContextKeys.join(', ')}.</div>
        )}
      </Alert>
      {repairs.map((repair) => (
        <RepairCommand key={repair.effect} repair={repair} />
      ))}
      {statement && <Code text={JSON.stringify(statement.text, null, 2)} label="Deciding statement" />}
      {grant && <Grant grant={grant} />}
      {policies && policies.length > 0 && (
        <Table
          variant="embedded"
          ariaLabels={{ tableLabel: `Policies evaluated for ${action}` }}
          columnDefinitions={columns(explanation)}
          items={policies}
        />
      )}
      {key && <Box variant="h3">The KMS key behind it</Box>}
      {key && <Decision explanation={key} />}
    </SpaceBetween>
  );
}
