import type { Trust } from '../api/admin.gen';
import type { Field, FormTexts } from './fields';

export const workloads = {
  '': 'A server, with an access key',
  kubernetes: 'A Kubernetes pod',
  github: 'A GitHub Actions job',
  subject: 'Another workload with an OIDC token',
};

export const claim = /^(?!.*\$\{)[^*?\p{C}\ufffd]{1,255}$/u;
const optionalClaim = new RegExp(`^$|${claim.source}`, 'u');

/** Each field names the workloads that have it. */
const fields: (Field & { only: string[] })[] = [
  {
    flag: 'kubernetes',
    label: 'Service account',
    hint: 'NAMESPACE/NAME',
    pattern: /^[a-z\d-]+\/[a-z\d.-]+$/,
    only: ['kubernetes'],
  },
  {
    flag: 'github',
    label: 'Repository',
    hint: 'OWNER/REPO, or OWNER@ID/REPO@ID if it was created or renamed since July 2026.',
    pattern: /^[\w.-]+(@\d+)?\/[\w.-]+(@\d+)?$/,
    only: ['github'],
  },
  {
    flag: 'branch',
    label: 'Branch',
    hint: 'Enter a branch, an environment or both.',
    pattern: optionalClaim,
    only: ['github'],
  },
  {
    flag: 'environment',
    label: 'Environment',
    hint: 'Such as production.',
    pattern: optionalClaim,
    only: ['github'],
  },
  { flag: 'subject', label: 'Subject', hint: 'The exact sub claim of its tokens.', pattern: claim, only: ['subject'] },
  {
    flag: 'issuer',
    label: 'Issuer',
    hint: 'The https:// URL in the iss claim of its tokens.',
    pattern: /^https:\/\/[\w.-]+(:\d+)?(\/[\w.~%/-]*)?$/,
    only: ['kubernetes', 'subject'],
  },
  {
    flag: 'audience',
    label: 'Audience',
    hint: 'The aud claim of its tokens.',
    pattern: claim,
    only: ['kubernetes', 'github', 'subject'],
  },
];

export function workloadFields({ workload = '' }: FormTexts): Field[] {
  return fields.filter(({ only }) => only.includes(workload));
}

/** Reports whether the jobs of a GitHub environment would be admitted from every branch. */
export function lacksBranch({ workload, branch, environment }: FormTexts): boolean {
  return workload === 'github' && !branch?.trim() && Boolean(environment?.trim());
}

export function workloadError(form: FormTexts): string | undefined {
  if (form.workload !== 'github' || form.branch?.trim()) return undefined;
  if (!lacksBranch(form)) return 'Enter a branch or an environment.';
  return form['any-branch'] ? undefined : 'Enter a branch, or select “Admit every branch”.';
}

export function trustOf(form: FormTexts): Trust | undefined {
  const text = (flag: string) => form[flag]?.trim() ?? '';
  const given = { issuer: text('issuer'), audience: text('audience'), subject: text('subject') };
  if (form.workload === 'kubernetes')
    return { ...given, subject: `system:serviceaccount:${text('kubernetes').replace('/', ':')}` };
  if (form.workload !== 'github') return form.workload ? given : undefined;
  const branch = text('branch');
  const ref = branch.startsWith('refs/') ? branch : `refs/heads/${branch}`;
  const environment = text('environment').replaceAll(':', '%3A');
  const job = environment ? `environment:${environment}` : `ref:${ref}`;
  return {
    ...given,
    issuer: 'https://token.actions.githubusercontent.com',
    subject: `repo:${text('github')}:${job}`,
    ref: environment && branch ? ref : undefined,
  };
}

export function describeTrust({ issuer, subject, ref }: Trust): string {
  const token = `A token of ${issuer} for ${subject}`;
  if (ref) return `${token}, only from ${ref}`;
  return /^repo:[^:]+:environment:[^:]+$/.test(subject) ? `${token}, from any branch or pull request` : token;
}
