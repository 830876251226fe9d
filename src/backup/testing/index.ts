export { loadRestoredNode } from './begun-node.js';
