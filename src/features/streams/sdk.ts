/** Gives a client the state stores and threads of Streams. `sdk/index.ts` is the entry point `sluice/streams`. */
import { type SdkFeature } from '../../app/sdk/sdk-feature.ts'
import { streamsPorts } from './sdk/streams-ports.ts'

export const streams: SdkFeature = { portsOf: streamsPorts }
