import { EntityList } from './EntityList';

export default function RolesPage() {
  return <EntityList kind="Role" />;
}
