/** Every kind of sequence. Three nodes get fewer requests, because each costs several times as much. */
import { type Family } from '../sequence.ts'
import { classicGroupScript } from './classic-group.ts'
import { clusterScript } from './cluster.ts'
import { configsScript } from './configs.ts'
import { consumerMembersScript, mixedGroupScript } from './consumer-members.ts'
import { controllerScript } from './controller.ts'
import { consumerGroupScript, streamsGroupScript } from './heartbeat-groups.ts'
import { logScript, staleClientsScript } from './log.ts'
import { patternsScript } from './patterns.ts'
import { autoCreationScript, scenarios, scenariosScript } from './scenarios.ts'
import { aclsScript, usersScript } from './security.ts'
import { shareGroupScript, shareOffsetsScript } from './share-group.ts'
import { shareMembersScript } from './share-members.ts'
import { streamsMembersScript } from './streams-members.ts'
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
  ['long-log', 1, 1200, 4, logScript],
  ['long-classic-group', 1, 500, 4, classicGroupScript],
  ['long-streams-group', 1, 200, 2, streamsGroupScript],
  ['long-share-group', 1, 50, 1, shareGroupScript],
  ['long-transactions', 1, 300, 4, transactionsScript],
  ['long-consumer-members', 1, 300, 8, consumerMembersScript],
  ['long-mixed-group', 1, 150, 6, mixedGroupScript],
  ['long-streams-members', 1, 100, 6, streamsMembersScript],
  ['long-share-members', 1, 100, 4, shareMembersScript],
  ['patterns', 1, 100, 1, patternsScript],
  ['scenarios', 1, 1, scenarios.length, scenariosScript],
  ['auto-creation', 1, 2, 1, autoCreationScript],
  ['controller', 1, 100, 1, controllerScript],
  ['replicated-log', 3, 60, 1, logScript],
  ['replicated-classic-group', 3, 30, 1, classicGroupScript],
  ['replicated-consumer-group', 3, 30, 1, consumerGroupScript],
  ['replicated-transactions', 3, 30, 1, transactionsScript],
  ['replicated-cluster', 3, 20, 1, clusterScript],
  ['long-replicated-log', 3, 300, 4, staleClientsScript],
  ['failover-classic-group', 3, 150, 2, classicGroupScript],
  ['failover-consumer-members', 3, 150, 2, consumerMembersScript],
  ['failover-streams-members', 3, 150, 1, streamsMembersScript],
  ['failover-transactions', 3, 150, 3, transactionsScript],
]

export const families: readonly Family[] = rows.map(
  ([name, nodeCount, actionCount, weight, script]) => ({
    name,
    nodeCount,
    actionCount,
    weight,
    script,
    hasValidWrites: /^(long|failover)-/.test(name),
    isProcess: name === 'controller' || name === 'auto-creation',
    usesController: name === 'controller',
    hasFailovers: name.startsWith('failover-'),
  }),
)
