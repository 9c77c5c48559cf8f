import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import ExpandableSection from '@cloudscape-design/components/expandable-section';
import Header from '@cloudscape-design/components/header';
import Link from '@cloudscape-design/components/link';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import { useMemo, useState } from 'react';
import { LinkedArns } from '../cluster/LinkedArns';
import type { May } from '../session/useMay';
import { formatCount } from '../ui/format';
import { RefreshButton } from '../ui/RefreshButton';
import type { Finding } from './check';
import { checks } from './checks';
import { useOutcomes, type Outcome } from './useOutcomes';
import './home.css';

const firstShown = 3;

function Findings({ findings }: { findings: Finding[] }) {
  const [all, setAll] = useState(false);
  const hidden = all ? 0 : findings.length - firstShown;
  return (
    <>
      {findings.slice(0, all ? undefined : firstShown).map((finding, index) => (
        <div key={index}>
          <StatusIndicator type="warning" iconAriaLabel="Needs attention" />
          <LinkedArns text={finding.text} />{' '}
          <Link variant="primary" href={finding.href}>
            {finding.fix}
          </Link>
        </div>
      ))}
      {hidden > 0 && (
        <div>
          <Button variant="inline-link" onClick={() => setAll(true)}>
            Show {formatCount(hidden)} more
          </Button>
        </div>
      )}
    </>
  );
}

const isFine = ({ data }: Outcome) => data?.findings.length === 0 && !data.partial;

function Result({ check, data, error }: Outcome) {
  if (error) return <StatusIndicator type="error">Not checked: {error.message}</StatusIndicator>;
  if (!data)
    return (
      <div data-loading>
        <StatusIndicator type="loading">Checking</StatusIndicator>
      </div>
    );
  if (isFine({ check, data })) return <StatusIndicator>{check.fine}</StatusIndicator>;
  return (
    <>
      <Findings findings={data.findings} />
      {data.partial && <StatusIndicator type="stopped">Not fully checked. {data.partial}</StatusIndicator>}
    </>
  );
}

function Rows({ outcomes }: { outcomes: Outcome[] }) {
  return outcomes.map((outcome) => (
    <div key={outcome.check.title} className="check" role="group" aria-label={outcome.check.title}>
      <Box variant="strong">{outcome.check.title}</Box>
      <div className="wrap">
        <Result {...outcome} />
      </div>
    </div>
  ));
}

/** Folds the checks that found nothing into one row. */
function FineRows({ outcomes }: { outcomes: Outcome[] }) {
  const checked = outcomes.length === 1 ? '1 check' : `${outcomes.length} checks`;
  return (
    <div className="fine-checks">
      <ExpandableSection headerText={<StatusIndicator>{checked} found nothing wrong</StatusIndicator>}>
        <Rows outcomes={outcomes} />
      </ExpandableSection>
    </div>
  );
}

/** Shows the checks that the user may run. A developer sees only warnings about their own resources, and failures. */
export function Attention({ may, developer }: { may: May; developer: boolean }) {
  const [round, setRound] = useState(0);
  const allowed = useMemo(() => checks.filter(({ needs }) => may(needs)), [may]);
  const outcomes = useOutcomes(allowed, round, developer);
  const shown = outcomes.filter(({ data, error }) => !developer || (error ?? data?.findings.length));
  const fine = shown.filter(isFine);
  // Only operators are concerned with the cluster.
  const lacking = [...new Set(checks.map(({ needs }) => needs))].filter(
    (needs) => needs !== 'kmsd:GetStatus' && !may(needs),
  );
  if (shown.length === 0) return null;
  return (
    <Container
      header={<Header actions={<RefreshButton onClick={() => setRound(round + 1)} />}>What needs attention</Header>}
      footer={!developer && lacking.length > 0 && <Box variant="small">Further checks need {lacking.join(', ')}.</Box>}
    >
      <Rows outcomes={shown.filter((outcome) => !isFine(outcome))} />
      {fine.length > 0 && <FineRows outcomes={fine} />}
    </Container>
  );
}
