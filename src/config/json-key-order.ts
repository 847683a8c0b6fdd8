/**
 * The topic config that tells writers whether to sort the fields of JSON keys (`base/json-key.ts`). A topic without it
 * is unsorted: it is older than the config, or a copy of such a topic.
 */
import { jsonKeyOrderKey } from '../base/json-key.ts'
import {
  type FeatureDescription,
  metadataVersionFeature,
  safeDefaultsLevel,
} from '../protocol/core/api/features.ts'
import { choice } from './define.ts'

export { jsonKeyOrderKey }

export const jsonKeyOrderSetting = choice(
  'static',
  'sorted',
  ['sorted', 'unsorted'],
  'Whether the SDK sorts the fields of JSON keys, so that equal keys have equal bytes. It can be set only when the topic is created.',
)

export function sortsJsonKeys(
  overrides: Readonly<Record<string, string | undefined>> = {},
): boolean {
  return overrides[jsonKeyOrderKey] === 'sorted'
}

/** The config for a new topic whose keys must stay unsorted. Below the config's level, every topic is unsorted. */
export function unsortedKeysConfig(
  features: readonly FeatureDescription[],
): Readonly<Record<string, string>> {
  const level = features.find(({ name }) => name === metadataVersionFeature)?.level ?? 0
  return level < safeDefaultsLevel ? {} : { [jsonKeyOrderKey]: 'unsorted' }
}
