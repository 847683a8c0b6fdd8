/**
 * The entry point of a node process. The thread pool size takes effect only if it is set before first use, so
 * everything else is imported dynamically after `prepareProcess`. `sluice start` runs the same code in the CLI's process.
 */
import { prepareProcess, tuneHeap } from './prepare-process.ts'

prepareProcess()
if (process.argv[2] === '--further-broker') {
  const { runAdditionalBroker } = await import('./additional-broker.ts')
  tuneHeap()
  runAdditionalBroker()
} else {
  const { serveFromArguments } = await import('./serve.ts')
  tuneHeap()
  await serveFromArguments(process.argv.slice(2))
}
