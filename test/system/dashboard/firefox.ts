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
export const launchFirefox = (): Promise<Browser> =>
  firefox.launch({ channel: 'moz-firefox', executablePath, timeout: patienceMs });
