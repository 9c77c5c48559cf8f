import { useSession } from '../session/context';
import { kmsdCli } from '../ui/cli';
import { Code } from '../ui/Code';
import { Loading } from '../ui/Loaded';
import { useLoad } from '../ui/useLoad';
import { ActionDialog, type DialogProps } from './ActionDialog';
import { AboutKey, AliasValues, hasLastName, LastName, Losers } from './aliasEffects';
import type { Dependent } from './dependents';
import { mayServeOtherAccounts } from './DependentTable';
import { lossesOfRemoval } from './losses';
import { NotChecked } from './NotChecked';
import { useAliasTarget } from './useAliasTarget';
import { useImpact } from './useImpact';

/** Returns a command for each kind of value, which stores one again under another name of its key. */
function repairs(values: Dependent[], key: string, region: string): string {
  const commands = new Set(values.map(({ kind }) => kind.toLowerCase()));
  const repair = (command: string) =>
    `${kmsdCli([command, 'get', 'NAME'], { region })} | ${kmsdCli([command, 'put', 'NAME'], { key, region })}`;
  return Array.from(commands, repair).join('\n');
}

export function DeleteAliasDialog({ subject, alias, onClose }: DialogProps & { alias: string }) {
  const { client, region } = useSession();
  const { metadata, aliases } = subject;
  const impact = useImpact(subject, alias);
  const { named, rights } = impact;
  const { data: losses } = useLoad(
    async (signal) => rights && lossesOfRemoval(client, subject, alias, rights, signal),
    [client, subject, alias, rights],
  );
  const otherName = aliases?.find((name) => name !== alias) ?? metadata.Arn;
  return (
    <ActionDialog
      {...useAliasTarget(alias, metadata.Arn)}
      title={`Delete ${alias}?`}
      submit="Delete alias"
      done={`${alias} is deleted.`}
      size="large"
      calls={[{ operation: 'DeleteAlias', input: { AliasName: alias } }]}
      blocked={losses ? undefined : 'The console is still checking what depends on the alias.'}
      onClose={onClose}
    >
      <div>
        Applications that use this alias will fail, and policies that test for it will no longer match. The key stays.{' '}
        {mayServeOtherAccounts(impact) && "Other accounts' values that store the alias are not listed."}
      </div>
      {hasLastName(subject) && <LastName alias={alias} />}
      <AliasValues header="These store the name" values={named?.items}>
        They can get no new version until they name the key in another way. To repair each of them:
        <Code text={repairs(named?.items ?? [], otherName, region)} label="Commands that repair a value" />
      </AliasValues>
      {!losses && <Loading what="what depends on the alias" />}
      <Losers header="Loses access" rights={losses?.oldKey.certain ?? []} metadata={metadata}>
        Their rights test the alias.
      </Losers>
      <Losers header="May lose access" rights={losses?.oldKey.possible ?? []} metadata={metadata}>
        Their rights test an alias. Check whether they need this one.
      </Losers>
      <NotChecked unchecked={[...(named?.unchecked ?? []), ...(losses?.unchecked ?? [])]} />
      <AboutKey impact={impact} />
    </ActionDialog>
  );
}
