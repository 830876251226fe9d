import { serve } from '@metad/server';
import { MovesModule } from './moves.module.js';

await serve({ imports: [MovesModule] });
