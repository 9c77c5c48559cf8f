import Badge from '@cloudscape-design/components/badge';
import { listEntities, type Entity } from '../iam/api';
import { createdColumn, detailColumn, nameColumn, removeColumn, textColumn, type Column } from '../iam/columns';
import { EntityList } from '../iam/EntityList';
import { pathOf, teamName } from '../iam/layout';
import { prefixNames, providerGroups } from '../iam/members';
import { requiredClaims, withAdmitted } from '../iam/rights';
import { useSession } from '../session/context';
import { useMay } from '../session/useMay';
import { kmsdCli } from '../ui/cli';
import { useLoad } from '../ui/useLoad';
import { useModal } from '../ui/useModal';
import { listAdministrators } from './administrators';
import { RemoveTeamDialog } from './RemoveTeamDialog';

export default function TeamsPage() {
  const { client, region } = useSession();
  const teams = useLoad(
    async (signal) => withAdmitted(client, await listEntities(client, 'Role', signal, pathOf('team')), signal),
    [client],
  );
  const may = useMay(['iam:GetRole', 'iam:CreateRole', 'iam:DeleteRole']);
  const [dialog, open] = useModal(teams.reload);
  const administrators = useLoad(
    async (signal) => teams.data && listAdministrators(client, signal),
    [client, teams.data],
  );
  const name = nameColumn(() => may('iam:GetRole'), teamName);
  const markedName = (role: Entity) => (
    <span className="wrapping-row">
      {name.cell(role)}
      {administrators.data?.includes(role.name.toLowerCase()) && <Badge color="severity-medium">Administrators</Badge>}
    </span>
  );
  const columns: Column[] = [
    { ...name, cell: markedName },
    { ...detailColumn('People', ({ members }) => members), minWidth: 200 },
    detailColumn('Owns', ({ prefixes }) => prefixNames(prefixes, region)),
    textColumn('Groups at the identity provider', providerGroups),
    ...(teams.data?.some(requiredClaims) ? [textColumn('Required claims', requiredClaims)] : []),
    createdColumn,
  ];
  const remove = removeColumn(
    (role) => open((onClose) => <RemoveTeamDialog role={role} onClose={onClose} />),
    teamName,
  );
  return (
    <>
      <EntityList
        title="Teams"
        description="A team is one set of rights, for people with an access key, groups at your identity provider, or both."
        entities={teams}
        columns={may('iam:DeleteRole') ? [...columns, remove] : columns}
        advice="Create one to give people a folder of secrets."
        create={may('iam:CreateRole') && { text: 'Create a team', path: '/teams/-/create' }}
        command={kmsdCli(['team', 'list'])}
      />
      {dialog}
    </>
  );
}
