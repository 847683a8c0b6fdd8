/**
 * Whether the installed grpc-js is the version whose use of memory is known. Reads and answers are given back early
 * (`spent-reads.ts`, `sent-answers.ts`) and frames are written into memory that is used again (`outgoing-frames.ts`). That is right
 * only as long as grpc-js copies and lets go when this version does. With any other it is left out, which costs speed.
 */
import manifest from '@grpc/grpc-js/package.json' with { type: 'json' }
import type { Telemetry } from '../../engine/ports/telemetry.ts'

/** Look at these files, and run their tests, before you raise it. */
const testedVersion = '1.14.7'

/** True for the version that they were written for. */
export const isTestedGrpc: boolean = manifest.version === testedVersion

let hasWarned = false

/** Warns once per process if the optimizations are off because of the `installed` version. */
export function warnOfUntestedGrpc(telemetry: Telemetry, installed = manifest.version): void {
  if (hasWarned || installed === testedVersion) return
  hasWarned = true
  const reason =
    `@grpc/grpc-js ${installed} is installed, but Sluice's buffer reuse is tested only with ${testedVersion} and is turned off. ` +
    `Large requests and responses use more CPU and memory. To turn it on, install @grpc/grpc-js ${testedVersion}.`
  telemetry.log('warn', 'grpc-version-untested', { installed, tested: testedVersion, reason })
}
