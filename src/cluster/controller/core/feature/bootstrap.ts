/** Decides the bootstrap records of a cluster, which its first active controller writes (KIP-584, KIP-966). */
import { clusterResource } from '../../../../config/effective-config.ts'
import { metadataVersionFeature, supportedFeatures } from '../../../metadata/core/features.ts'
import { type MetadataRecord } from '../../../metadata/core/records/record.ts'
import { type ClusterView, type Decision } from '../decision.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'

/**
 * Writes each feature's highest level, then `min.insync.replicas` (the one setting from this node's file that must be the same on
 * all nodes; see `config/effective-config.ts`), then the operator's `initialRecords`. Produces no records if the
 * cluster is already bootstrapped.
 */
export function decideBootstrap(
  view: ClusterView,
  initialRecords: readonly MetadataRecord[],
): Decision<{ readonly isFirst: boolean }> {
  if (view.image.features.has(metadataVersionFeature)) return decided([], { isFirst: false })
  const levels = supportedFeatures.map(({ name, max: level }): MetadataRecord => ({
    type: 'feature-level',
    name,
    level,
  }))
  const key = 'min.insync.replicas'
  const minIsr = view.nodeConfig.settings[key]
  const configs: readonly MetadataRecord[] =
    minIsr === -1 ? [] : [{ type: 'config', resource: clusterResource, key, value: `${minIsr}` }]
  return decided([...levels, ...configs, ...initialRecords], { isFirst: true })
}
