import Alert from '@cloudscape-design/components/alert';
import Container from '@cloudscape-design/components/container';
import ExpandableSection from '@cloudscape-design/components/expandable-section';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { formatPolicy } from '../policy/document';
import { useSession } from '../session/context';
import { CliCommand } from '../ui/CliCommand';
import { Code } from '../ui/Code';
import { Empty } from '../ui/Empty';
import { ErrorAlert } from '../ui/ErrorAlert';
import { Loaded, Loading } from '../ui/Loaded';
import { useLoad } from '../ui/useLoad';
import { LabeledLists } from './LabeledLists';
import { listPolicies, managed, type PolicyEntry } from './policies';
import { describeRights, recognizePolicies } from './rights';

/** Shows the generated policy of a team or application as its rights, and any other as JSON. */
function Content({ name, document }: { name: string; document: string }) {
  const { client } = useSession();
  const found = useLoad((signal) => recognizePolicies(client, [document], signal), [client, document]);
  const json = <Code text={formatPolicy(document)} label={`Policy ${name}`} />;
  if (found.loading) return <Loading what="this policy" />;
  if (found.error)
    return (
      <SpaceBetween size="s">
        <ErrorAlert error={found.error} what="the rights in this policy" onRetry={found.reload} />
        {json}
      </SpaceBetween>
    );
  const { generated, rights } = found.data?.[0] ?? {};
  if (!generated) return json;
  return (
    <SpaceBetween size="s">
      {rights ? <LabeledLists lists={describeRights(rights)} /> : <div>This policy gives no rights.</div>}
      <ExpandableSection headerText="As JSON">{json}</ExpandableSection>
    </SpaceBetween>
  );
}

function Document({ entry }: { entry: PolicyEntry }) {
  const policy = useLoad((signal) => entry.read(signal), [entry]);
  return (
    <Loaded state={policy} what="this policy">
      {({ document, command }) => (
        <SpaceBetween size="xs">
          <Content name={entry.name} document={document} />
          <CliCommand command={command} />
        </SpaceBetween>
      )}
    </Loaded>
  );
}

function Policy({ entry, open }: { entry: PolicyEntry; open: boolean }) {
  const [expanded, setExpanded] = useState(open);
  return (
    <ExpandableSection
      headerText={<span className="wrap">{entry.name}</span>}
      headerDescription={entry.origin}
      headingTagOverride="h3"
      expanded={expanded}
      onChange={({ detail }) => setExpanded(detail.expanded)}
    >
      {expanded && <Document entry={entry} />}
    </ExpandableSection>
  );
}

interface Props {
  kind: 'User' | 'Role';
  name: string;
  /** The ARN of the permissions boundary, or empty. */
  boundary: string;
}

export function PolicyList({ kind, name, boundary }: Props) {
  const { client } = useSession();
  const policies = useLoad(
    async (signal) => {
      const { entries, denied } = await listPolicies(client, kind, name, signal);
      const limit = boundary
        ? [managed(client, boundary, 'Permissions boundary: limits what the other policies allow')]
        : [];
      return { entries: [...entries, ...limit], denied };
    },
    [client, kind, name, boundary],
  );
  const counter = policies.data && `(${policies.data.entries.length})`;
  return (
    <Container header={<Header counter={counter}>Policies</Header>}>
      <Loaded state={policies} what="the policies">
        {({ entries, denied }) => (
          <SpaceBetween size="s">
            {denied.length > 0 && (
              <Alert type="warning" header="This list may be incomplete">
                To see all policies, ask your administrator for {denied.join(', ')}.
              </Alert>
            )}
            {entries.length + denied.length === 0 && (
              <Empty title="No policies">
                This {kind.toLowerCase()} can do only what shares, key policies and grants allow it directly.
              </Empty>
            )}
            {entries.map((entry, index) => (
              <Policy key={index} entry={entry} open={entries.length === 1} />
            ))}
          </SpaceBetween>
        )}
      </Loaded>
    </Container>
  );
}
