/**
 * The entry point of a node process. The thread pool size and V8's heap flags take effect only if they are set before
 * first use, so everything else is imported dynamically after `prepareProcess`. `sluice start` runs the same code in
 * the CLI's process.
 */
import { prepareProcess } from './prepare-process.ts'

prepareProcess()
if (process.argv[2] === '--further-broker') {
  const { runAdditionalBroker } = await import('./additional-broker.ts')
  runAdditionalBroker()
} else {
  const { serveFromArguments } = await import('./serve.ts')
  await serveFromArguments(process.argv.slice(2))
}
