import Box from '@cloudscape-design/components/box';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import Icon from '@cloudscape-design/components/icon';
import type { Member } from '../api/admin.gen';
import { splitFix } from '../ui/cli';
import { Code } from '../ui/Code';
import { LinkedArns } from './LinkedArns';
import { warningsOf } from './status';
import './cluster.css';

/** Warnings are written for a terminal, in lowercase and without a period. */
function sentence(text: string): string {
  return text
    .replace(
      /^(the|an?|no|this|there|backups?|keys?|node|member) /,
      (word) => word.charAt(0).toUpperCase() + word.slice(1),
    )
    .replace(/\.?$/, '.');
}

function Fix({ fix }: { fix: string }) {
  const { command, note } = splitFix(fix);
  return (
    <>
      <Code text={command.replace('--endpoint URL', `--endpoint ${location.origin}`)} label="Command that fixes it" />
      {note && <Box variant="small">Note: {note}</Box>}
    </>
  );
}

export function Warnings({ nodes }: { nodes: Member[] }) {
  const warnings = warningsOf(nodes);
  const description = 'Each warning has the command that fixes it. Replace the words in capitals.';
  return (
    <Container
      header={
        <Header counter={`(${warnings.length})`} description={description}>
          Warnings
        </Header>
      }
    >
      <ul className="warnings" aria-label="Warnings">
        {warnings.map(({ warning, command, level, nodes: names }) => (
          <li key={warning}>
            {level === 'failed' ? (
              <Icon name="status-negative" variant="error" ariaLabel="Failure" />
            ) : (
              <Icon name="status-warning" variant="warning" />
            )}
            <div className="wrap">
              <LinkedArns text={sentence(warning)} />
              <Box variant="small" display="block" padding={{ bottom: 'xxs' }}>
                Reported by {names.join(', ')}
              </Box>
              {command && <Fix fix={command} />}
            </div>
          </li>
        ))}
      </ul>
    </Container>
  );
}
