import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import ColumnLayout from '@cloudscape-design/components/column-layout';
import FormField from '@cloudscape-design/components/form-field';
import Header from '@cloudscape-design/components/header';
import Select from '@cloudscape-design/components/select';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import { useState } from 'react';
import type { AllowedPrincipal } from '../api/admin.gen';
import { useSession } from '../session/context';
import { Empty } from '../ui/Empty';
import { ErrorAlert } from '../ui/ErrorAlert';
import { formatCount } from '../ui/format';
import { Table, type TableProps } from '../ui/Table';
import { useLoad } from '../ui/useLoad';
import { useLongList } from '../ui/useLongList';
import { sourceName, whoMay } from './access';
import { ExplainDialog } from './ExplainDialog';
import { PrincipalInput } from './PrincipalInput';
import { describePrincipal, PrincipalName } from './PrincipalName';
import { usePrincipals } from './usePrincipals';

export interface ActionOption {
  /** An action such as kms:Decrypt. */
  value: string;
  label: string;
}

interface Props {
  /** The resource's ARN. The caller needs kmsd:ExplainAccess on it. */
  resource: string;
  /** What the resource is, such as "key". */
  noun: string;
  /** The first one is shown first. */
  actions: [ActionOption, ...ActionOption[]];
  /** The resource's policy, from which the statements that allow other accounts are shown. */
  policy?: string;
  teamsWith?: TeamsWith;
}

/** Returns the teams with which the resource is shared at some level. */
type TeamsWith = (level: string) => string[];

function source(
  { statement, grantId }: Pick<AllowedPrincipal, 'statement' | 'grantId'>,
  teamsWith?: TeamsWith,
): string | undefined {
  if (statement) return sourceName(statement, teamsWith);
  return grantId && `grant ${grantId.slice(0, 12)}…`;
}

function textOf(row: AllowedPrincipal): string {
  return [row.principal.arn, source(row), row.grantId].join(' ');
}

function Reason({ row, teamsWith }: { row: AllowedPrincipal; teamsWith?: TeamsWith }) {
  const fallback = row.principal.type === 'Root' ? 'being the root user' : 'its key store';
  const forKey = row.key && source(row.key);
  return (
    <span className="wrap">
      {source(row, teamsWith) ?? fallback}
      {forKey && (
        <Box variant="small" display="block">
          For the KMS key: {forKey}
        </Box>
      )}
    </span>
  );
}

function When({ row, obstacle }: { row: AllowedPrincipal; obstacle?: string }) {
  if (obstacle) return <StatusIndicator type="stopped">Not now</StatusIndicator>;
  const foreign = row.external && row.principal.type !== 'AWSService';
  const needs = [...(row.if ?? []), ...(foreign ? ["its own account's policies"] : [])];
  if (needs.length === 0) return <StatusIndicator>Always</StatusIndicator>;
  return (
    <>
      <StatusIndicator type="info">Depends on</StatusIndicator>
      <Box variant="small" display="block">
        <span className="wrap">{needs.join(', ')}</span>
      </Box>
    </>
  );
}

function columns(
  account: string,
  onExplain: (row: AllowedPrincipal) => void,
  teamsWith?: TeamsWith,
  obstacle?: string,
): TableProps.ColumnDefinition<AllowedPrincipal>[] {
  const name = ({ principal, external }: AllowedPrincipal) => (
    <PrincipalName arn={principal.arn} kind={principal.type === 'Root' && !external ? 'Root user' : undefined} />
  );
  const why = (row: AllowedPrincipal) => (
    <Button
      variant="inline-link"
      ariaLabel={`Why? ${describePrincipal(row.principal.arn, account).name}`}
      onClick={() => onExplain(row)}
    >
      Why?
    </Button>
  );
  return [
    { header: 'Principal', cell: name, isRowHeader: true, minWidth: 200 },
    { header: 'When', cell: (row) => <When row={row} obstacle={obstacle} />, minWidth: 200 },
    { header: 'Allowed by', cell: (row) => <Reason row={row} teamsWith={teamsWith} />, minWidth: 240 },
    { header: 'Details', cell: why, minWidth: 100 },
  ];
}

/** Lists who may perform an action on a resource, and explains the decision for any principal. */
export function WhoCanUse({ resource, noun, actions, policy, teamsWith }: Props) {
  const { client, identity } = useSession();
  const principals = usePrincipals();
  const [chosen, setChosen] = useState<string>();
  const [typed, setTyped] = useState('');
  const [asked, setAsked] = useState<{ principal: string; allowed?: AllowedPrincipal }>();
  const options = actions.map((option) => ({ ...option, labelTag: option.value }));
  const action = chosen ?? actions[0].value;
  const who = useLoad((signal) => whoMay(client, action, resource, signal), [client, action, resource]);
  const { allowed, obstacle } = who.data ?? {};
  const list = useLongList(allowed ?? [], { noun: 'principals', pageSize: 25, textOf });
  const title = `Who can use this ${noun}, and why?`;

  const ask = (principal: string) => {
    setTyped('');
    if (principal) setAsked({ principal });
  };
  const controls = (
    <ColumnLayout columns={2}>
      <FormField label="Action" stretch>
        <Select
          options={options}
          selectedOption={options.find(({ value }) => value === action) ?? null}
          triggerVariant="option"
          onChange={({ detail }) => setChosen(detail.selectedOption.value)}
        />
      </FormField>
      <FormField label="Is someone missing? Find out why" stretch>
        <PrincipalInput principals={principals} value={typed} onChange={setTyped} onSelect={ask} />
      </FormField>
    </ColumnLayout>
  );
  const nobody = (
    <Empty title="Nobody">
      No policy or grant allows {action} on this {noun}
      {noun === 'key' && ' as a direct call'}.
    </Empty>
  );
  return (
    <>
      <Table
        header={
          <>
            <Header
              counter={allowed && `(${formatCount(allowed.length)})`}
              description="Policies and grants are evaluated by the same code that authorizes real calls."
            >
              {title}
            </Header>
            <Box padding={{ vertical: 'xs' }}>{controls}</Box>
            {obstacle && <Alert type="warning">Every such call fails while {obstacle}.</Alert>}
          </>
        }
        ariaLabels={{ tableLabel: title }}
        columnDefinitions={columns(
          identity.account,
          (row) => setAsked({ principal: row.principal.arn, allowed: row }),
          teamsWith,
          obstacle,
        )}
        loading={who.loading}
        loadingText="Evaluating policies and grants"
        empty={who.error ? <ErrorAlert error={who.error} what="who has access" onRetry={who.reload} /> : nobody}
        {...list}
      />
      {asked && (
        <ExplainDialog
          question={{ principal: asked.principal, action, resource }}
          allowed={asked.allowed}
          policy={policy}
          onDismiss={() => setAsked(undefined)}
        />
      )}
    </>
  );
}
