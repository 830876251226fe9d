import { describeWith } from '../../fixtures/needs.js';
import { launchFirefox, missingFirefox } from './firefox.js';
import { testForms } from './forms.suite.js';

describeWith(missingFirefox(), 'a form in Firefox', () => testForms('firefox', launchFirefox));
