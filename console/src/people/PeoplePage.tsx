import Header from '@cloudscape-design/components/header';
import { useMemo } from 'react';
import { listUsers } from '../iam/api';
import { detailColumn, lastUseColumn, nameColumn, removeColumn, stateColumn } from '../iam/columns';
import type { Details } from '../iam/details';
import { EntityList } from '../iam/EntityList';
import { EntityTable } from '../iam/EntityTable';
import { pathOf, teamName } from '../iam/layout';
import { useSession } from '../session/context';
import { useMay } from '../session/useMay';
import { kmsdCli } from '../ui/cli';
import { formatCount } from '../ui/format';
import { useLoad } from '../ui/useLoad';
import { useModal } from '../ui/useModal';
import { BlockedSubjects } from './BlockedSubjects';
import { RemovePersonDialog } from './RemovePersonDialog';

const actions = [
  'iam:GetUser',
  'iam:CreateUser',
  'iam:DeleteUser',
  'kmsd:ListBlockedSubjects',
  'kmsd:BlockSubject',
  'kmsd:UnblockSubject',
];

function memberships({ groups }: Details) {
  return groups?.map(({ name, path }) => (path === pathOf('team') ? teamName(name) : `${name} (IAM group)`)).join(', ');
}

export default function PeoplePage() {
  const { client } = useSession();
  const users = useLoad((signal) => listUsers(client, signal), [client]);
  const may = useMay(actions);
  const [dialog, open] = useModal(users.reload);
  const people = useMemo(() => users.data?.filter(({ path }) => path === pathOf('user')), [users.data]);
  const others = useMemo(
    () => users.data?.filter(({ path }) => path !== pathOf('user') && path !== pathOf('app')) ?? [],
    [users.data],
  );
  const columns = [
    nameColumn(() => may('iam:GetUser')),
    detailColumn('Teams', memberships),
    detailColumn('Managed policies', ({ policies }) => policies?.join(', ')),
    stateColumn,
    lastUseColumn,
  ];
  const remove = removeColumn((person) => open((onClose) => <RemovePersonDialog person={person} onClose={onClose} />));
  const otherHeader = (
    <Header
      counter={`(${formatCount(others.length)})`}
      description="They were created with IAM's own calls, and may be people or programs."
    >
      Other IAM users
    </Header>
  );
  return (
    <>
      <EntityList
        title="People"
        description="Those who have their own access key. People who use single sign-on need no entry: their group is in a team."
        entities={{ ...users, data: people }}
        columns={may('iam:DeleteUser') ? [...columns, remove] : columns}
        advice="Add an administrator first, so that nobody needs the root user."
        create={may('iam:CreateUser') && { text: 'Add a person', path: '/users/-/create' }}
        command={kmsdCli(['user', 'list'])}
      >
        {others.length > 0 && (
          <EntityTable key="others" noun="users" header={otherHeader} items={others} columns={columns} empty={null} />
        )}
        {may('kmsd:ListBlockedSubjects') && <BlockedSubjects key="blocked" may={may} />}
      </EntityList>
      {dialog}
    </>
  );
}
