import { readFileSync } from 'node:fs';
import { expect, type Page } from '@playwright/test';
import type Axe from 'axe-core';

declare const axe: typeof Axe; // in the page

const axeSource = readFileSync(new URL(import.meta.resolve('axe-core/axe.min.js')), 'utf8');
const narrow = { width: 390, height: 844 };
export const laptop = { width: 1280, height: 800 };
const screenshots = process.env.KMSD_CONSOLE_SCREENSHOTS;
const all = screenshots === 'all';

async function settle(page: Page): Promise<void> {
  await expect(page.locator('[data-loading]')).toHaveCount(0);
  await page.evaluate(async () => {
    await document.fonts.ready;
    await new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)));
    const finite = document.getAnimations().filter(({ effect }) => effect?.getTiming().iterations !== Infinity);
    await Promise.allSettled(finite.map(({ finished }) => finished));
  });
}

async function expectAccessible(page: Page, what: string, rules?: string[]): Promise<void> {
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(axeSource);
  const found = await page.evaluate(async (runOnly) => {
    const { violations } = await axe.run(document, {
      resultTypes: ['violations'],
      preload: false,
      ...(runOnly && { runOnly }),
    });
    return violations.flatMap(({ id, nodes }) =>
      nodes.map((node) => `${id}: ${node.html} ${node.failureSummary ?? ''}`),
    );
  }, rules);
  expect.soft(found, `axe on ${what}`).toEqual([]);
}

/** Checks that no table, on the page or in a dialog, has to be scrolled sideways. */
export async function expectTablesFit(page: Page, what: string): Promise<void> {
  await settle(page);
  await expect(page.locator('td [class*="awsui_loading_"]')).toHaveCount(0);
  const cutOff = () =>
    page.locator('table:visible').evaluateAll((tables) =>
      tables.flatMap((table) => {
        const { scrollWidth, clientWidth } = table.parentElement ?? table;
        const excess = Math.max(scrollWidth - clientWidth, table.getBoundingClientRect().right - innerWidth);
        return excess > 1 ? [`${table.ariaLabel ?? 'A table'} is ${excess} pixels too wide`] : [];
      }),
    );
  await expect.configure({ soft: true }).poll(cutOff, `the tables of ${what}`).toEqual([]);
}

async function capture(page: Page, name: string): Promise<void> {
  const dialog = (await page.getByRole('dialog').count()) > 0;
  if (!dialog) await page.evaluate(() => scrollTo(0, 0));
  await page.screenshot({ path: `screenshots/${name}.png`, fullPage: all && !dialog });
}

async function useScheme(page: Page, colorScheme: 'light' | 'dark'): Promise<void> {
  await page.emulateMedia({ colorScheme });
  await expect(page.locator('body.awsui-dark-mode')).toHaveCount(colorScheme === 'dark' ? 1 : 0);
  await settle(page);
}

/**
 * Checks the page as it is now with axe, in light and dark, and that it fits a laptop and a narrow screen. With
 * KMSD_CONSOLE_SCREENSHOTS=1 it writes screenshots/NAME.png, and with =all also NAME-dark.png and NAME-narrow.png.
 */
export async function review(page: Page, name: string): Promise<void> {
  const wide = page.viewportSize() ?? narrow;
  await page.mouse.move(0, 0);
  await settle(page);
  if (screenshots) await capture(page, name);
  await expectAccessible(page, name);

  await useScheme(page, 'dark');
  if (all) await capture(page, `${name}-dark`);
  await expectAccessible(page, `${name} in dark mode`, ['color-contrast', 'link-in-text-block']); // the rules on colors

  if ((await page.locator('table:visible').count()) > 0) {
    await page.setViewportSize(laptop);
    await expectTablesFit(page, name);
  }

  await page.setViewportSize(narrow);
  await useScheme(page, 'light');
  const width = () => page.evaluate(() => document.documentElement.scrollWidth);
  await expect.poll(width, `${name} fits a narrow screen`).toBeLessThanOrEqual(narrow.width);
  if (all) await capture(page, `${name}-narrow`);
  await page.setViewportSize(wide);
  await settle(page);
}
