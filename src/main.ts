import { runMetad } from './serve.js';

await runMetad();
