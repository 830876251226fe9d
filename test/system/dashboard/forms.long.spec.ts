import { describeWith } from '../../fixtures/needs.js';
import { missingChromium } from './browser.js';
import { testForms } from './forms.suite.js';

describeWith(missingChromium(), 'a form in Chromium', () => testForms('chromium'));
