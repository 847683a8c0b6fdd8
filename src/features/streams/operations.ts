/** The operations of Streams, by name. */
import { streamsGroupHeartbeat } from './core/api/streams-groups.ts'

export const streams = {
  'streams-group-heartbeat': streamsGroupHeartbeat,
}
