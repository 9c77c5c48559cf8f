import type { Session } from '../session/context';

export interface Finding {
  text: string;
  /** The text and the target of the link that leads to the fix. */
  fix: string;
  href: string;
  /** The resources, if the finding is their deadline. */
  arns?: string[];
}

export interface CheckResult {
  findings: Finding[];
  /** Why there may be more. */
  partial?: string | false;
}

export interface Check {
  title: string;
  needs: string;
  /** What holds if a complete check finds nothing. */
  fine: string;
  /** With ownOnly, it leaves out the secrets and parameters that the user cannot read. */
  run: (session: Session, signal: AbortSignal, ownOnly: boolean) => Promise<CheckResult>;
}
