import Button from '@cloudscape-design/components/button';
import Checkbox from '@cloudscape-design/components/checkbox';
import FormField from '@cloudscape-design/components/form-field';
import Input from '@cloudscape-design/components/input';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState, type SubmitEvent } from 'react';
import type { FindPersonRequest, PersonMatch } from '../api/admin.gen';
import { useSession } from '../session/context';
import { kmsdCli } from '../ui/cli';
import { Loading } from '../ui/Loaded';
import { Reveal } from '../ui/Reveal';
import { useLoad } from '../ui/useLoad';
import { blockScope, useBlock } from './blocks';
import { ChangeDialog } from './ChangeDialog';
import { departureHref } from './departure';
import { awaitCopies, findPerson, idOf, userCommand, type Found } from './lookup';
import { Caveats, MatchText, nameOf } from './matches';

const blank = { name: '', issuer: '', exact: false };

/** Returns the verified matches first, so that their block need not wait for the slower search. */
function useMatches(lookup?: FindPersonRequest) {
  const { client } = useSession();
  const verified = useLoad(
    async (signal) => lookup && findPerson(client, { ...lookup, verifiedOnly: true }, signal),
    [client, lookup],
  );
  const all = useLoad(
    async (signal) => lookup && awaitCopies().then(() => findPerson(client, lookup, signal)),
    [client, lookup],
  );
  const latest = all.data ?? verified.data;
  // If the second search fails, the matches of the first stay.
  const found = latest?.matches.length === 0 ? { ...latest, matches: verified.data?.matches ?? [] } : latest;
  return { found, searching: lookup !== undefined && all.loading };
}

/** Returns the subjects to offer. A name that is no address is a subject, even if it has never signed in. */
function candidatesOf({ name, issuer, exact }: FindPersonRequest, found?: Found): PersonMatch[] {
  const seen = found?.matches.filter(({ subject }) => subject) ?? [];
  const isAddress = name.includes('@') && !exact;
  if (!name || isAddress || seen.some(({ chosen }) => chosen)) return seen;
  return [{ match: 'subject', subject: name, issuer: issuer ?? found?.issuer, chosen: true }, ...seen];
}

function advice(candidates: PersonMatch[]): string | undefined {
  if (candidates.length === 0)
    return 'No sign-in with this address was found. Check the spelling, or enter their user name or subject at the provider.';
  if (candidates.some(({ chosen }) => !chosen))
    return 'Select each subject that is this person. Anyone can claim an unverified name, so check it at the provider.';
  return undefined;
}

function NameForm({
  form,
  onChange,
  onFind,
}: {
  form: typeof blank;
  onChange: (form: typeof blank) => void;
  onFind: () => void;
}) {
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    onFind();
  };
  return (
    <form onSubmit={submit}>
      <SpaceBetween size="s">
        <FormField label="Email address or subject" stretch>
          <Input
            value={form.name}
            spellcheck={false}
            onChange={({ detail }) => onChange({ ...form, name: detail.value })}
          />
        </FormField>
        {form.name.includes('@') && (
          <Checkbox checked={form.exact} onChange={({ detail }) => onChange({ ...form, exact: detail.checked })}>
            This is a subject, although it contains an @
          </Checkbox>
        )}
        <FormField label="Issuer" constraintText="Leave it empty for the provider of single sign-on." stretch>
          <Input
            value={form.issuer}
            spellcheck={false}
            onChange={({ detail }) => onChange({ ...form, issuer: detail.value })}
          />
        </FormField>
        <Button formAction="submit" disabled={!form.name.trim()}>
          Find sign-ins
        </Button>
      </SpaceBetween>
    </form>
  );
}

export function BlockPersonDialog({ onClose }: { onClose: () => void }) {
  const { account } = useSession().identity;
  const [form, setForm] = useState(blank);
  const [asked, setAsked] = useState<FindPersonRequest>();
  const [choices, setChoices] = useState<Record<string, boolean>>({});
  const edit = (changed: typeof blank) => {
    setForm(changed);
    setAsked(undefined);
    setChoices({});
  };
  const lookup: FindPersonRequest = {
    name: form.name.trim(),
    issuer: form.issuer.trim() || undefined,
    exact: form.exact,
  };
  const { found, searching } = useMatches(asked);
  const candidates = candidatesOf(lookup, found);
  const selected = candidates.filter((match) => choices[idOf(match)] ?? match.chosen);
  const users = found?.matches.filter(({ user }) => user) ?? [];
  const foundNothing = !searching && found?.matches.length === 0;
  const departure = { name: lookup.name, who: [] };
  const block = useBlock(departure);
  const hasReport = selected.length > 0 && selected.every(({ issuer }) => issuer);
  const commands = selected.map((match) => userCommand('block', match));
  return (
    <ChangeDialog
      title="Block a person"
      submit="Block"
      command={commands.join('\n') || kmsdCli(['user', 'block', lookup.name || 'PERSON'], { issuer: lookup.issuer })}
      blocked={selected.length > 0 ? undefined : 'Find their sign-ins, and select a subject.'}
      report={hasReport ? departureHref(departure, selected) : undefined}
      change={(write) => block(write, selected)}
      onClose={onClose}
    >
      <div>
        This ends the sessions of someone who uses single sign-on, and refuses new sign-ins. {blockScope(account)}
      </div>
      <NameForm form={form} onChange={edit} onFind={() => setAsked(lookup)} />
      {found && !searching && <div role="status">{advice(candidates)}</div>}
      {candidates.map((match) => (
        <Checkbox
          key={idOf(match)}
          checked={selected.includes(match)}
          onChange={({ detail }) => setChoices({ ...choices, [idOf(match)]: detail.checked })}
        >
          <MatchText match={match} />
        </Checkbox>
      ))}
      {searching && <Loading what="the sign-ins" />}
      {users.length > 0 && <div>A block does not remove the local user {users.map(nameOf).join(' or ')}.</div>}
      {found?.notSearched && (
        <Reveal cause={foundNothing ? asked : undefined}>
          <div role="alert">
            <Caveats header="Not searched" items={found.notSearched} />
          </div>
        </Reveal>
      )}
    </ChangeDialog>
  );
}
