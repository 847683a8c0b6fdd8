/** The effective settings of automatic demotion, which the controller and the brokers both read. */
import { dynamicSetting, type NodeConfigContext } from '../../../../config/effective-config.ts'
import { countHosts } from '../../../metadata/core/hosts.ts'
import { type MetadataImage } from '../../../metadata/core/image/image.ts'
import { type DemotionThresholds } from './comparison.ts'
import { demotedBrokers } from './demote.ts'

export interface DemotionPolicy extends DemotionThresholds {
  readonly isEnabled: boolean
  readonly recoveryMs: number
}

export function demotionPolicy(
  image: MetadataImage,
  nodeConfig: NodeConfigContext,
): DemotionPolicy {
  return {
    isEnabled:
      dynamicSetting(image, nodeConfig, 'broker.demotion.enable') &&
      countHosts(image.brokers.values()) > 1,
    latencyMs: dynamicSetting(image, nodeConfig, 'broker.demotion.latency.ms'),
    roundTripMs: dynamicSetting(image, nodeConfig, 'broker.demotion.round.trip.ms'),
    recoveryMs: dynamicSetting(image, nodeConfig, 'broker.demotion.recovery.ms'),
  }
}

/** Whether brokers report their health. A demotion by an operator needs the reports too. */
export function isHealthMonitored(image: MetadataImage, nodeConfig: NodeConfigContext): boolean {
  return demotionPolicy(image, nodeConfig).isEnabled || demotedBrokers(image).length > 0
}
