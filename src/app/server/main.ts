/**
 * The program of a node. It prepares the process before it loads anything else, because the size of the
 * thread pool and V8's heap limits count only when they are set before their first use; hence the dynamic
 * import below. `sluice start` runs the same code in its own process.
 */
import { prepareProcess } from './prepare-process.ts'

prepareProcess()
if (process.argv[2] === '--further-broker') {
  const { runFurtherBroker } = await import('./further-broker.ts')
  runFurtherBroker()
} else {
  const { serveFromArguments } = await import('./serve.ts')
  await serveFromArguments(process.argv.slice(2))
}
