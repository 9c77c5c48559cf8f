import { listRoles, listUsers } from '../iam/api';
import { useSession } from '../session/context';
import { useMay } from '../session/useMay';
import { useLoad } from '../ui/useLoad';
import { isApplication } from './PrincipalName';

export interface PrincipalOption {
  /** The ARN. */
  value: string;
  label: string;
  labelTag: string;
}

/** Lists the account's roles and users, as far as the caller may. */
export function usePrincipals() {
  const { client } = useSession();
  const may = useMay(['iam:ListRoles@role/', 'iam:ListUsers@user/']);
  const mayListRoles = may('iam:ListRoles@role/');
  const mayListUsers = may('iam:ListUsers@user/');
  const { data, error, loading } = useLoad(
    async (signal): Promise<PrincipalOption[]> => {
      const [roles, users] = await Promise.all([
        mayListRoles ? listRoles(client, signal) : [],
        mayListUsers ? listUsers(client, signal) : [],
      ]);
      return [...roles, ...users].map(({ kind, name, arn }) => ({
        value: arn,
        label: name,
        labelTag: isApplication(arn) ? 'Application' : kind,
      }));
    },
    [client, mayListRoles, mayListUsers],
  );
  const listed = may.loading || ((mayListRoles || mayListUsers) && !error);
  return { options: data ?? [], loading: loading || may.loading, listed };
}

export type Principals = ReturnType<typeof usePrincipals>;
