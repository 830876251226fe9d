import { runLauncher } from './run-launcher.js';

await runLauncher(process.argv.slice(2));
