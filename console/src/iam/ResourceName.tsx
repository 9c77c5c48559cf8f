import { useSession } from '../session/context';
import { isPermitted } from '../session/permitted';
import { useLoad } from '../ui/useLoad';

/** Shows a key's aliases, or its ID if it has none that the user may list. */
function KeyAliases({ KeyId }: { KeyId: string }) {
  const { client } = useSession();
  const { data: aliases } = useLoad(
    async (signal) => {
      if (!(await isPermitted(client, { action: 'kms:ListAliases', resource: '*' }, signal))) return [];
      const { Aliases } = await client.kms<{ Aliases: { AliasName: string }[] }>('ListAliases', { KeyId }, { signal });
      return Aliases.map(({ AliasName }) => AliasName);
    },
    [client, KeyId],
  );
  return aliases?.length ? aliases.join(', ') : KeyId;
}

/** Shows the ARN in a right as the name that a user types, if it is of this account and Region. Other text stays. */
export function ResourceName({ text }: { text: string }) {
  const { region, identity } = useSession();
  const [, place, type, name = ''] = /^arn:aws:\w+:([^:]+:\d+):(key\/|secret:|parameter(?=\/))(.+)$/.exec(text) ?? [];
  if (place !== `${region}:${identity.account}`) return text;
  const isKey = type === 'key/' && !name.endsWith('*');
  return <span title={text}>{isKey ? <KeyAliases KeyId={name} /> : name.replace(/-\?{6}$/, '')}</span>;
}
