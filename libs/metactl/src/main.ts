import { main } from './metactl.js';

await main();
