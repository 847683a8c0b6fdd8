/** `npm run locking`: an open cluster gets encryption, logins and rights as `docs/security/securing-a-running-cluster.md` says, and goes back. */
import { walkLocking } from '../test/rolling/locking.ts'

try {
  const recordCount = await walkLocking(console.log)
  console.log(`locking: ${recordCount} records, each read, committed and counted once`)
} catch (cause) {
  console.log(`locking: FAILED: ${cause instanceof Error ? cause.message : String(cause)}`)
  process.exitCode = 1
}
