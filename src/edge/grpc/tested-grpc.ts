/**
 * Whether the installed grpc-js is the version whose use of memory is known. Reads and answers are given back early
 * (`spent-reads.ts`, `sent-answers.ts`) and frames are written into memory that is used again (`outgoing-frames.ts`). That is right
 * only as long as grpc-js copies and lets go when this version does. With any other it is left out, which costs speed.
 */
import manifest from '@grpc/grpc-js/package.json' with { type: 'json' }

/** Look at these files, and run their tests, before you raise it. */
const testedVersion = '1.14.7'

/** True for the version that they were written for. */
export const isTestedGrpc: boolean = manifest.version === testedVersion
