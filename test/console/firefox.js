// Starts an unpatched Firefox, which Playwright drives through WebDriver BiDi.
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { firefox } from 'playwright-core';

const switchedOff = [
  'app.normandy.enabled', 'app.update.auto', 'browser.region.update.enabled', 'browser.safebrowsing.downloads.enabled',
  'browser.safebrowsing.malware.enabled', 'browser.safebrowsing.phishing.enabled', 'browser.search.update',
  'datareporting.healthreport.uploadEnabled', 'datareporting.policy.dataSubmissionEnabled', 'datareporting.usage.uploadEnabled',
  'dom.push.connection.enabled', 'extensions.systemAddon.update.enabled', 'extensions.update.enabled', 'media.gmp-manager.updateEnabled',
  'network.captive-portal-service.enabled', 'network.connectivity-service.enabled', 'toolkit.telemetry.enabled', 'toolkit.telemetry.unified',
  // Other suites add network interfaces, at which Firefox would drop its connections.
  'network.notify.changed', 'network.manage-offline-status',
];
let downloadsPath;

/**
 * @param {string} executablePath
 * @returns {Promise<import('playwright-core').Browser>}
 */
export function startFirefox(executablePath) {
  downloadsPath = mkdtempSync(join(tmpdir(), 'kbroker-downloads-'));
  process.on('exit', () => rmSync(downloadsPath, { recursive: true, force: true }));
  return firefox.launch({
    channel: 'moz-firefox',
    executablePath,
    downloadsPath,
    firefoxUserPrefs: {
      ...Object.fromEntries(switchedOff.map((name) => [name, false])),
      // Without a resolver, DNS over HTTPS or a proxy, any other background request ends inside the browser.
      'network.dns.disabled': true,
      'network.trr.mode': 5,
      'network.proxy.type': 0,
      // Scroll bars take no room on a phone, and Playwright hides those of Chromium.
      'ui.useOverlayScrollbars': 1,
      // The panel that opens after a download would take the keyboard.
      'browser.download.alwaysOpenPanel': false,
      'browser.download.panel.shown': true,
    },
  });
}

/**
 * Playwright reports no downloads that a script starts in Firefox, so this watches their folder.
 * @param {() => Promise<void>} start
 * @param {number} timeoutMs
 * @returns {Promise<string>} The path of the new file.
 */
export async function downloadInFirefox(start, timeoutMs) {
  const older = readdirSync(downloadsPath);
  await start();
  for (const deadline = Date.now() + timeoutMs; Date.now() < deadline; await sleep(200)) {
    // Firefox creates an empty file first, and replaces it with the finished .part file.
    const name = readdirSync(downloadsPath).find((n) => !older.includes(n) && !n.endsWith('.part'));
    if (name && statSync(join(downloadsPath, name), { throwIfNoEntry: false })?.size) return join(downloadsPath, name);
  }
  throw new Error('Firefox has downloaded nothing');
}
