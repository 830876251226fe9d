export { loadRestoredNode } from './restored-node.js';
