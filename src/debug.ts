/**
 * Runs the server from its separate modules, whose source maps a debugger can follow. The build
 * replaces `main.js` with a script that starts the bundle, in which a debugger sees no source file.
 */
import { serve } from './serve.js';

await serve();
