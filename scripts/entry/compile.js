// Warms Node's compile cache with the server's modules, so that a node's first start takes no more time or memory than
// later ones.
import { enableCompileCache } from 'node:module'

enableCompileCache()
for (const name of ['cli/commands/node/start', 'server/serve'])
  await import(new URL(`../../src/app/${name}.ts`, import.meta.url).href)
process.exit(0)
