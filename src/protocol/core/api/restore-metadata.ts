/** RestoreMetadata: returns the committed changes that the quorum lost to the cluster, from a node that still has them. */
import { bytes, clusterId, flag, list, shape, text, type Value } from './shape.ts'
import { altersCluster } from './guards.ts'
import { onCluster } from './audited-change.ts'
import { defineOperation } from './operation.ts'

export const restoreMetadata = defineOperation({
  service: 'Cluster',
  handledBy: 'active-controller',
  viaBrokers: true,
  isIdempotent: true,
  request: shape({
    /** The cluster that the node belongs to. */
    clusterId,
    /** The encoded metadata records of the last state that the node shares with the quorum. Empty if that is unknown. */
    common: list(bytes),
    /** The encoded metadata records of the node's newest state. */
    intact: list(bytes),
    /** Lists the changes without applying them. */
    validateOnly: flag,
  }),
  response: shape({
    /** What the cluster gets back, in words. */
    restored: list(text),
    /** The lost changes that stay undone, in words, each with its reason. */
    skipped: list(text),
  }),
  permission: altersCluster,
  audit: ({ request, response }) =>
    (request.validateOnly ? [] : response.restored).map((change) =>
      onCluster('alter', `restored: ${change}`),
    ),
})
export type RestoreMetadataRequest = Value<typeof restoreMetadata.request>
export type RestoreMetadataResponse = Value<typeof restoreMetadata.response>
