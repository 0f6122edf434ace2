// What a visitor does in the browser. SHOTS names a folder for screenshots, and PATIENCE the seconds to wait for each step.
import { downloadInFirefox } from './firefox.js';

export const patienceMs = 1000 * (process.env.PATIENCE ?? 120);

/** Errors of scripts, violations of the security policy, and requests to other addresses. */
export const problems = [];
let page, base;

/**
 * Opens the page on which all steps act.
 * @param {import('playwright-core').Browser} browser
 * @param {string} address that of the console
 * @returns {Promise<import('playwright-core').Page>}
 */
export async function openPage(browser, address) {
  base = address;
  page = await browser.newPage({ viewport: { width: 1200, height: 760 } });
  page.setDefaultTimeout(patienceMs);
  page.on('pageerror', (error) => problems.push(error.stack));
  page.on('console', (message) => /Content Security|Trusted/.test(message.text()) && problems.push(message.text()));
  page.on('request', (request) => request.url().startsWith(base) || problems.push(request.url()));
  return page;
}

/** @param {string} path */
export const visit = (path) => page.goto(`${base}#/${path}`);
/** @type {(text: string | RegExp, where?: string) => Promise<void>} */
export const see = (text, where = 'main') => page.locator(where).filter({ hasText: text }).first().waitFor();
/** @type {(name: string, role?: string) => Promise<void>} */
export const press = (name, role = 'button') => page.getByRole(role, { name, exact: true }).last().press('Enter');
/** @type {(label: string, text: string) => Promise<void>} */
export const fill = (label, text) => page.getByLabel(label, { exact: true }).fill(text);
/** @type {(label: string, value: string) => Promise<string[]>} */
export const choose = (label, value) => page.locator('label').filter({ hasText: new RegExp(`^${label}`) }).locator('select').last().selectOption(value);
/** @param {string} label */
export const check = (label) => page.getByLabel(label, { exact: true }).check();
/** @param {string} name */
export const shot = (name) => process.env.SHOTS && page.screenshot({ path: `${process.env.SHOTS}/${name}.png` });

/** Shows the rarer controls of a search, unless they are shown already. */
export async function unfold() {
  const more = page.getByRole('button', { name: 'More options' });
  if (await more.getAttribute('aria-expanded') === 'false') await more.press('Enter');
}

/** @type {(user: string, password: string) => Promise<void>} */
export async function logIn(user, password) {
  await fill('User', user);
  await fill('Password', password);
  await press('Log in');
}

/**
 * @param {string} button
 * @returns {Promise<string>} The path of the file that the button saves.
 */
export async function download(button) {
  if (process.env.FIREFOX) return downloadInFirefox(() => press(button), patienceMs);
  const [file] = await Promise.all([page.waitForEvent('download'), press(button)]);
  return file.path();
}
