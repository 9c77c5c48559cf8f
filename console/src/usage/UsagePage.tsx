import { Usage } from './Usage';

export default function UsagePage() {
  return <Usage allAccounts={false} />;
}
