/**
 * `npm run locking`: enables TLS, authentication and ACLs on a running cluster, then reverts them. It follows the steps
 * in `docs/operate/securing-a-running-cluster.md`.
 */
import { setup as bundle } from '../test/processes/bundled.ts'
import { runSecuring } from '../test/rolling/securing.ts'

try {
  await bundle()
  const recordCount = await runSecuring(console.log)
  console.log(`locking: ${recordCount} records, each read, committed and counted once`)
} catch (cause) {
  console.log(`locking: FAILED: ${cause instanceof Error ? cause.message : String(cause)}`)
  process.exitCode = 1
}
