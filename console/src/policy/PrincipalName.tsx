import Box from '@cloudscape-design/components/box';
import { pathOf } from '../iam/layout';
import { useSession } from '../session/context';

export const isTeamRole = (arn: string) => arn.includes(`:role${pathOf('team')}`);
export const isApplication = (arn: string) => new RegExp(`:(user|role)${pathOf('app')}`).test(arn);

/** Returns a short name for a principal, given as an ARN, an account ID or the name of a service. */
export function describePrincipal(arn: string, ownAccount: string): { name: string; kind: string } {
  if (arn === '*') return { name: 'Anyone', kind: 'In any account' };
  const match = /^arn:[^:]*:(?:iam|sts)::(\d+):(.*)$/.exec(/^\d{12}$/.test(arn) ? `arn:aws:iam::${arn}:root` : arn);
  if (!match) return { name: arn, kind: arn.endsWith('.amazonaws.com') ? 'Service' : '' };
  const [, account = '', resource = ''] = match;
  const own = account === ownAccount;
  const [type = '', ...path] = resource.split('/');
  if (type === 'root') return { name: `Account ${account}`, kind: own ? 'This account' : 'Another account' };
  const kinds: Record<string, string> = {
    user: 'User',
    role: isTeamRole(arn) ? 'Role, single sign-on members only' : 'Role',
    'federated-user': 'Federated user, unverified name',
  };
  const where = own ? '' : ` in account ${account}`;
  const kind = isApplication(arn) ? 'Application' : (kinds[type] ?? type);
  if (type !== 'assumed-role') return { name: path.at(-1) ?? arn, kind: kind + where };
  const [role = '', session = ''] = path;
  return { name: role, kind: (session === '*' ? 'Role' : `Role, unverified session name “${session}”`) + where };
}

interface Props {
  arn: string;
  kind?: string;
  inline?: boolean;
  /** The principal has made a call. In a policy, the root user's ARN stands for the whole account. */
  caller?: boolean;
}

/** Shows a principal's name, with its kind below it or, if inline, after it. */
export function PrincipalName({ arn, kind, inline = false, caller = false }: Props) {
  const { account } = useSession().identity;
  const rootOf = caller && /^arn:[^:]*:iam::(\d+):root$/.exec(arn)?.[1];
  const described = rootOf
    ? { name: 'Root user', kind: rootOf === account ? '' : `of account ${rootOf}` }
    : describePrincipal(arn, account);
  return (
    <span className="wrap" title={arn}>
      <Box variant="strong">{described.name}</Box>{' '}
      <Box variant="small" display={inline ? 'inline' : 'block'}>
        {kind ?? described.kind}
      </Box>
    </span>
  );
}
