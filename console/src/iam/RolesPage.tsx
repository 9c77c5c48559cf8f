import { useSession } from '../session/context';
import { useMay } from '../session/useMay';
import { awsCli } from '../ui/cli';
import { useLoad } from '../ui/useLoad';
import { listRoles, type Entity } from './api';
import { createdColumn, nameColumn, textColumn } from './columns';
import { EntityList } from './EntityList';
import { pathOf } from './layout';

const isListed = ({ path }: Entity) => path !== pathOf('team') && path !== pathOf('app');

export default function RolesPage() {
  const { client } = useSession();
  const roles = useLoad(async (signal) => (await listRoles(client, signal)).filter(isListed), [client]);
  const may = useMay(['iam:GetRole']);
  return (
    <EntityList
      title="Roles"
      description="Sets of permissions that are assumed for a limited time. Those of teams and applications are on their own pages."
      entities={roles}
      columns={[
        nameColumn(() => may('iam:GetRole')),
        textColumn('Description', (role) => role.description),
        createdColumn,
      ]}
      advice="Teams and applications are not counted. Create another role with aws iam create-role."
      command={awsCli('iam', 'ListRoles', {})}
    />
  );
}
