import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, type Page } from '@playwright/test';
import { run } from '../harness/programs';
import { shared } from '../harness/shared';

export async function enterName(page: Page, name: string): Promise<void> {
  await page.getByLabel('Your name').fill(name);
  await page.getByRole('button', { name: 'Log in' }).click();
}

/** One person's home directory. Each command runs in a new shell, without an endpoint or a credential. */
export class Laptop {
  private readonly home: string;

  constructor(
    private readonly name: string,
    parent: string,
    private readonly endpoint: string,
  ) {
    this.home = path.join(parent, `home of ${name}`); // The profile must quote the program's path.
    mkdirSync(this.home);
    symlinkSync(shared().binary, this.file('kmsd'));
    writeFileSync(this.file('browser'), '#!/bin/sh\necho "$1" >link.new && mv link.new link\n', { mode: 0o700 });
  }

  private file(name: string): string {
    return path.join(this.home, name);
  }

  private start(command: string, input = '') {
    const env = {
      HOME: this.home,
      PATH: `${this.home}:${process.env.PATH ?? ''}`,
      BROWSER: this.file('browser'),
      AWS_EC2_METADATA_DISABLED: 'true',
    };
    const running = run('sh', ['-ec', command], { env, cwd: this.home });
    running.child.stdin?.end(input || undefined);
    return running;
  }

  /** Returns a command's output, and rejects with its standard error if it fails. */
  async shell(command: string, input?: string): Promise<string> {
    return (await this.start(command, input)).stdout;
  }

  /** Runs the AWS CLI. Its older versions ignore the profile's endpoint. */
  aws(command: string): Promise<string> {
    return this.shell(`aws --profile kmsd --endpoint-url ${this.endpoint} --output text ${command}`);
  }

  /** Runs kmsd login --sso, accepts the provider, and does in the browser what the command asks for. */
  async signOn(page: Page, flags: string): Promise<void> {
    await page.context().clearCookies();
    writeFileSync(this.file('link'), '');
    const login = this.start(`exec kmsd login ${this.endpoint} --sso ${flags}`, 'yes\n');
    let printed = '';
    login.child.stderr?.on('data', (text: string) => (printed += text));
    const browse = async () => {
      if (flags.includes('--device')) {
        await enterCode(page, () => printed);
      } else {
        await this.openLink(page, /^https:/);
        await this.logIn(page);
        await this.openLink(page, /prompt=consent/); // This provider issues a refresh token only then.
      }
      await this.logIn(page);
    };
    await Promise.all([login, browse()]).finally(() => login.child.kill());
  }

  private async logIn(page: Page): Promise<void> {
    await enterName(page, this.name);
    await expect(page.getByText('Close this tab')).toBeVisible();
  }

  private async openLink(page: Page, pattern: RegExp): Promise<void> {
    const link = () => readFileSync(this.file('link'), 'utf8');
    await expect.poll(link).toMatch(pattern);
    await page.goto(link());
  }

  /** Makes the cached session look as if it had ten minutes left. */
  ageSession(): void {
    const file = this.file('.aws/kmsd-login-kmsd/sso.json');
    const soon = new Date(Date.now() + 600_000).toISOString();
    writeFileSync(file, readFileSync(file, 'utf8').replace(/(?<="Expiration":")[^"]+/, soon));
  }
}

async function enterCode(page: Page, printed: () => string): Promise<void> {
  const instruction = /enter the code (\S+) at:\n(\S+)\n/;
  await expect.poll(printed).toMatch(instruction);
  const [, code = '', url = ''] = instruction.exec(printed()) ?? [];
  await page.goto(url);
  await page.getByRole('textbox').fill(code);
  await page.getByRole('button', { name: 'Enter' }).click();
  await page.getByRole('button', { name: 'Confirm' }).click();
}
