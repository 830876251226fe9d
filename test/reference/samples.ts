import { renderSystemdSamples } from '@metad/setup/systemd-files.js';
import { brokerSample } from './broker-sample.js';

/** Returns the path and text of each file in `deploy` that has the same source as those of `metad init`. */
export const generatedSamples = (): (readonly [string, string])[] => [
  ['deploy/nats/metad.conf', brokerSample()],
  ...renderSystemdSamples().map(({ path, text }) => [`deploy/systemd/${path}`, text] as const),
];
