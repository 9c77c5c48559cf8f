import { EntityList } from './EntityList';

export default function UsersPage() {
  return <EntityList kind="User" />;
}
