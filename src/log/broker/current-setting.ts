/** Resolves a dynamic setting once per change of the configuration, for handlers that need it in every request. */
import { dynamicSetting, type NodeConfigContext } from '../../config/effective-config.ts'
import { type SettingKey, type Settings } from '../../config/settings.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'

/** Returns a function that returns the setting's value in the latest metadata image. */
export function currentSetting<K extends SettingKey>(
  metadata: MetadataPublisher,
  nodeConfig: NodeConfigContext,
  key: K,
): () => Settings[K] {
  let { configs } = metadata.current()
  let value = dynamicSetting(metadata.current(), nodeConfig, key)
  return () => {
    const image = metadata.current()
    if (image.configs !== configs) value = dynamicSetting(image, nodeConfig, key)
    configs = image.configs
    return value
  }
}
