import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { Explain, ExplainDenial, type ExplainDenialResponse } from '../api/admin.gen';
import type { Client } from '../api/client';
import { Decision } from '../policy/Decision';
import { useSession } from '../session/context';
import { useMay } from '../session/useMay';
import { Loaded, Loading } from '../ui/Loaded';
import { useLoad } from '../ui/useLoad';
import type { AuditEvent } from './record';

type Denial = Pick<ExplainDenialResponse, 'decision' | 'explanation' | 'missing' | 'notes'>;

const headers: Record<string, string> = {
  allowed: "Today's policies allow this call",
  undetermined: 'The record does not settle this',
};

/** An operator asks about another account's event with the names in its error message. */
async function askAsOperator(client: Client, event: AuditEvent, signal: AbortSignal): Promise<Denial> {
  const [, principal, action = '', resource = ''] =
    /^User: (\S+) is not authorized to perform: (\S+) on resource: (arn:\S+|\*)/.exec(event.errorMessage ?? '') ?? [];
  if (!principal)
    return { decision: 'undetermined', notes: ['The error message does not name a resource to evaluate.'] };
  const options = { signal, region: event.awsRegion };
  const explanation = await client.admin(Explain, { principal, action, resource }, options);
  const notes = ["This is evaluated with today's policies, and without the parameters and session policy of the call."];
  return { decision: explanation.allowed ? 'undetermined' : 'denied', explanation, notes };
}

/** The notes come first if they qualify the answer, and last if the answer is clear. */
function Verdict({ decision, explanation, missing = [], notes }: Denial) {
  const lacks = missing.length > 0 ? [`The record lacks: ${missing.join(', ')}.`] : [];
  const remarks = <span className="wrap">{[...(notes ?? []), ...lacks].join(' ')}</span>;
  const clear = decision === 'denied' && explanation !== undefined;
  return (
    <SpaceBetween size="m">
      {!clear && <Alert header={headers[decision]}>{remarks}</Alert>}
      {explanation && <Decision explanation={explanation} />}
      {clear && <Box variant="small">{remarks}</Box>}
    </SpaceBetween>
  );
}

function Answer({ event, own }: { event: AuditEvent; own: boolean }) {
  const { client } = useSession();
  const denial = useLoad(
    (signal) => {
      if (!own) return askAsOperator(client, event, signal);
      const options = { signal, region: event.awsRegion };
      return client.admin(ExplainDenial, { eventId: event.eventID }, options);
    },
    [client, event, own],
  );
  return (
    <Loaded state={denial} what="the explanation">
      {(data) => <Verdict {...data} />}
    </Loaded>
  );
}

export function WhyRefused({ event }: { event: AuditEvent }) {
  const own = event.recipientAccountId === useSession().identity.account;
  const needed = own ? 'kmsd:ExplainAccess' : 'kmsd:Explain';
  const may = useMay([needed]);
  if (may.loading) return <Loading what="the explanation" />;
  if (may(needed)) return <Answer event={event} own={own} />;
  return (
    <Alert>
      The error message below gives the reason in brief. To see the deciding statement, ask your administrator for the
      permission {needed}.
    </Alert>
  );
}
