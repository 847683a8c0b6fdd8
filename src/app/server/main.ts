/**
 * The entry point of a node process. The thread pool size takes effect only if it is set before first use, so
 * everything else is imported dynamically after `prepareProcess`. `sluice start` runs the same code in the CLI's process.
 */
import { prepareProcess, tuneV8 } from './prepare-process.ts'

prepareProcess()
if (process.argv[2] === '--further-broker') {
  const { runAdditionalBroker } = await import('./additional-broker.ts')
  tuneV8()
  runAdditionalBroker()
} else {
  const { serveFromArguments } = await import('./serve.ts')
  tuneV8()
  await serveFromArguments(process.argv.slice(2))
}
