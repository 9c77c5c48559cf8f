import { listEntities, type Entity } from '../iam/api';
import { createdColumn, lastUseColumn, nameColumn, stateColumn, textColumn } from '../iam/columns';
import { EntityList } from '../iam/EntityList';
import { pathOf } from '../iam/layout';
import { admitted, whyNotAdmitted, withAdmitted } from '../iam/rights';
import { useSession } from '../session/context';
import { permitted } from '../session/permitted';
import { useMay, type May } from '../session/useMay';
import { kmsdCli } from '../ui/cli';
import { Loading } from '../ui/Loaded';
import { useLoad } from '../ui/useLoad';

const kinds = ['User', 'Role'] as const;

function credential(app: Entity): string {
  if (app.kind === 'User') return 'An access key';
  const trust = admitted(app)?.trust;
  return trust ? `A token for ${[trust.subject, trust.ref].filter(Boolean).join(' and ')}` : whyNotAdmitted(app);
}

function Applications({ may }: { may: May }) {
  const { client } = useSession();
  const apps = useLoad(
    async (signal) => {
      const listable = kinds.filter((kind) => may(`iam:List${kind}s`));
      const asked = listable.length > 0 ? listable : kinds; // so that the refusal is shown
      const lists = await Promise.all(asked.map((kind) => listEntities(client, kind, signal, pathOf('app'))));
      return withAdmitted(client, lists.flat(), signal);
    },
    [client, may],
  );
  // A member may open only those that their team runs.
  const readable = useLoad(
    (signal) =>
      permitted(client, apps.data ?? [], ({ kind, arn }) => ({ action: `iam:Get${kind}`, resource: arn }), signal),
    [client, apps.data],
  );
  const linked = readable.error ? apps.data : readable.data;
  const lacking = kinds.find((kind) => !may(`iam:List${kind}s`));
  return (
    <EntityList
      title="Applications"
      description={`Programs that have their own credential and rights.${lacking ? ` To see all, ask for iam:List${lacking}s.` : ''}`}
      entities={apps}
      columns={[
        nameColumn((arn) => linked?.some((app) => app.arn === arn) ?? false),
        textColumn('Signs in with', credential),
        stateColumn,
        lastUseColumn,
        createdColumn,
      ]}
      advice="Create one for each service or CI job."
      create={may('iam:CreatePolicy') && { text: 'Give an application access', path: '/applications/create' }}
      command={kmsdCli(['app', 'list'])}
    />
  );
}

export default function ApplicationsPage() {
  const may = useMay(['iam:ListUsers', 'iam:ListRoles', 'iam:CreatePolicy']);
  return may.loading ? <Loading what="your permissions" /> : <Applications may={may} />;
}
