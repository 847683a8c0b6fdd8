/** Settings that limit a broker’s memory for requests, responses and caches. */
import { int } from '../define.ts'

const kib = 1024
const mib = 1024 * 1024

export const memorySettings = {
  'fetch.max.bytes': int(
    'dynamic',
    8 * mib,
    'Maximum size of a fetch response to a client, in bytes. gRPC responses are also limited to 1 MiB.',
    { min: kib, max: 64 * mib },
  ),
  'queued.max.bytes': int(
    'static',
    96 * mib,
    'Memory for records that are in the journal but not yet in segment files, in bytes, divided among the log directories. Produce requests wait while it is full.',
    { min: mib },
  ),
  'socket.memory.max.bytes': int(
    'static',
    160 * mib,
    'Memory for the requests and responses of all connections, in bytes. A fifth is for incoming data, and a third of the rest is reserved so that every connection gets a fair share.',
    { min: 124 * mib },
  ),
  'log.tail.cache.bytes': int(
    'static',
    32 * mib,
    'Memory that caches the newest batches for followers and consumers, in bytes, divided among the log directories. Under load, committed batches older than 250 ms use at most an eighth of it.',
    { min: 0 },
  ),
  'producer.state.max.bytes': int(
    'static',
    1024 * mib,
    'Heap for the state of idempotent producers on a broker, in bytes. A producer takes 512 bytes in each partition. Beyond it, producers that have been idle for five minutes are evicted, and new ones wait. The default shrinks to a quarter of the heap.',
    { min: mib },
  ),
  'coordinator.state.max.bytes': int(
    'static',
    512 * mib,
    'Heap for the groups, committed offsets and share state on a broker, and as much again for transactional IDs, in bytes. A client that has used up its share cannot create more. The default shrinks to an eighth of the heap.',
    { min: mib },
  ),
} as const
