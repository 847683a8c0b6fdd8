/** Every kind of sequence. Three nodes get fewer requests, because each costs several times as much. */
import { type Family } from '../sequence.ts'
import { classicGroupScript } from './classic-group.ts'
import { clusterScript } from './cluster.ts'
import { configsScript } from './configs.ts'
import { consumerGroupScript, streamsGroupScript } from './heartbeat-groups.ts'
import { logScript } from './log.ts'
import { aclsScript, usersScript } from './security.ts'
import { shareGroupScript, shareOffsetsScript } from './share-group.ts'
import { topicsScript } from './topics.ts'
import { transactionsScript } from './transactions.ts'

const rows: readonly (readonly [string, 1 | 3, number, number, Family['script']])[] = [
  // name, nodes, actions, weight
  ['log', 1, 100, 4, logScript],
  ['topics', 1, 50, 4, topicsScript],
  ['configs', 1, 30, 4, configsScript],
  ['classic-group', 1, 80, 4, classicGroupScript],
  ['consumer-group', 1, 60, 4, consumerGroupScript],
  ['streams-group', 1, 40, 4, streamsGroupScript],
  ['share-group', 1, 20, 2, shareGroupScript],
  ['share-offsets', 1, 40, 2, shareOffsetsScript],
  ['transactions', 1, 50, 6, transactionsScript],
  ['acls', 1, 80, 2, aclsScript],
  ['users', 1, 40, 2, usersScript],
  ['cluster', 1, 150, 2, clusterScript],
  ['long-log', 1, 1200, 14, logScript],
  ['long-classic-group', 1, 500, 7, classicGroupScript],
  ['long-consumer-group', 1, 600, 7, consumerGroupScript],
  ['long-streams-group', 1, 200, 7, streamsGroupScript],
  ['long-share-group', 1, 50, 2, shareGroupScript],
  ['long-transactions', 1, 300, 7, transactionsScript],
  ['replicated-log', 3, 60, 1, logScript],
  ['replicated-classic-group', 3, 30, 1, classicGroupScript],
  ['replicated-consumer-group', 3, 30, 1, consumerGroupScript],
  ['replicated-transactions', 3, 30, 1, transactionsScript],
  ['replicated-cluster', 3, 20, 1, clusterScript],
]

export const families: readonly Family[] = rows.map(
  ([name, nodeCount, actionCount, weight, script]) => ({
    name,
    nodeCount,
    actionCount,
    weight,
    script,
    hasValidWrites: name.startsWith('long-'),
  }),
)
