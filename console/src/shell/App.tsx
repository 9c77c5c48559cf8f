import { loadConfig } from '../session/config';
import { useSignIn } from '../session/store';
import { useArrival } from '../signin/arrival';
import { SignInPage } from '../signin/SignInPage';
import { useLoad } from '../ui/useLoad';
import { SignedIn } from './SignedIn';

export function App() {
  const config = useLoad(() => loadConfig(), []);
  const { signIn, notice } = useSignIn();
  const arrival = useArrival();
  if (signIn && config.data) return <SignedIn key={signIn.id} signIn={signIn} served={config.data.regions} />;
  return <SignInPage config={config} notice={notice} arrival={arrival} />;
}
