// Fills Node's compile cache with what a node runs, so that its first start is as fast and as small as the second.
import { enableCompileCache } from 'node:module'

enableCompileCache()
for (const name of ['cli/commands/node/start', 'server/serve'])
  await import(new URL(`../../src/app/${name}.ts`, import.meta.url).href)
process.exit(0)
