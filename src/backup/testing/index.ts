export { beginNode } from './begun-node.js';
