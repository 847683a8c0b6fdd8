/**
 * Settings for running several broker processes on one host. `app/server/broker-supervisor.ts` starts the additional
 * processes.
 */
import { int } from '../define.ts'

export const processSettings = {
  'broker.processes': int(
    'static',
    1,
    'Number of broker processes that this node runs, to use several cores. Additional brokers get the IDs node.id + 1000, + 2000 and so on.',
    { min: 1, max: 64 },
  ),
  'broker.processes.port.step': int(
    'static',
    100,
    'Port offset from one broker process to the next. 0 gives additional brokers free ports.',
    { min: 0, max: 10_000 },
  ),
  'broker.processes.hang.timeout.ms': int(
    'static',
    30_000,
    'Silence after which the node kills and restarts an additional broker process, in ms; ten times as long while that process starts. The node reports not ready after half of it, at most 10 s.',
    { min: 2000 },
  ),
  'broker.host.id': int(
    'static',
    -1,
    'ID of the first broker on this host, for a node that was started manually beside another. Brokers on one host count as one failure domain. -1 means this broker.',
    { min: 0, max: 0x7fffffff, also: -1 },
  ),
} as const
