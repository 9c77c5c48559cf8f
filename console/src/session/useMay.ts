import { useMemo } from 'react';
import { CheckAccess } from '../api/admin.gen';
import { useLoad } from '../ui/useLoad';
import { useSession } from './context';

export interface May {
  (action: string): boolean;
  loading: boolean;
  /** Asks again, for example after a policy has changed. */
  reload: () => void;
}

/**
 * Asks which of up to 100 actions the user may perform. This only decides what is offered: the
 * cluster authorizes every call. So everything is offered while the question fails.
 *
 * An action of IAM can name its own resource in the account, as in iam:ListUsers@user/.
 */
export function useMay(actions: readonly string[], resource?: string): May {
  return useChecks(actions, resource, undefined);
}

/** Like useMay, for a resource that the user is about to create. */
export function useMayOnNew(actions: readonly string[]): May {
  return useChecks(actions, undefined, true);
}

function useChecks(actions: readonly string[], resource: string | undefined, isNew: true | undefined): May {
  const { client, identity } = useSession();
  const asked = actions.join(' ');
  const { data, error, reload } = useLoad(
    async (signal) => {
      if (!asked) return new Set<string>();
      const questions = asked.split(' ');
      const checks = questions.map((question) => {
        const [action = '', own] = question.split('@');
        return { action, resource: own ? `arn:aws:iam::${identity.account}:${own}` : resource, new: isNew };
      });
      const { results } = await client.admin(CheckAccess, { checks }, { signal });
      return new Set(questions.filter((_, index) => results?.[index]?.decision !== 'denied'));
    },
    [client, identity.account, asked, resource, isNew],
    { retries: true },
  );
  return useMemo(() => {
    const may = (action: string) => data?.has(action) ?? error !== undefined;
    return Object.assign(may, { loading: !data && !error, reload });
  }, [data, error, reload]);
}
