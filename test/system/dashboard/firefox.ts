// This is not a part of browser.ts, so that the gate installs Firefox only for the suites that use it.
import { firefox, type Browser } from 'playwright-core';
import { patienceMs } from '../../fixtures/eventually.js';
import { missingProgram } from '../../fixtures/needs.js';

const executablePath = process.env['FIREFOX'] ?? '/usr/bin/firefox-esr';
export const missingFirefox = (): string | null => missingProgram('firefox-esr', executablePath);

/**
 * By default, Playwright drives only its own patched build of Firefox. With the channel `moz-firefox`,
 * it uses WebDriver BiDi, which Mozilla's and Debian's builds have.
 */
export async function launchFirefox(): Promise<Browser> {
  const browser = await firefox.launch({
    channel: 'moz-firefox',
    executablePath,
    timeout: patienceMs,
  });
  omitColorSchemeCommand(browser);
  return browser;
}

/**
 * Playwright sets the color scheme of every new context with a command that Firefox 153 lacks, and
 * has no option against that. This function drops that one command through a private part of Playwright,
 * whose version is pinned. If that part changes, the function throws and the suite fails.
 */
function omitColorSchemeCommand(browser): void {
  const session = browser._connection.toImpl(browser)._browserSession;
  const send = session.send.bind(session);
  session.send = (command, params) =>
    command === 'emulation.setMediaFeaturesOverride' ? Promise.resolve({}) : send(command, params);
}
