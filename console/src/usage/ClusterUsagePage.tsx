import { Usage } from './Usage';

export default function ClusterUsagePage() {
  return <Usage allAccounts />;
}
