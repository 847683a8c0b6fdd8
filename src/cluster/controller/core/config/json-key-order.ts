/** Sets the field order of a new topic's JSON keys, and keeps it: another order would make stored keys unreachable. */
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { isInternalTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { jsonKeyOrderKey, sortsJsonKeys } from '../../../../config/json-key-order.ts'
import { restoreKey } from '../../../../config/record-origins.ts'
import { requireLevel, safeDefaultsLevel } from '../../../metadata/core/features.ts'
import { type MetadataImage } from '../../../metadata/core/image/image.ts'

type Configs = Readonly<Record<string, string | undefined>>

/** Brokers below this level do not tell clients of the config, so their writers would disagree on the order. */
export function rejectUnsupportedKeyOrder(
  image: MetadataImage,
  configs: Configs,
): Rejection | undefined {
  if (!sortsJsonKeys(configs)) return undefined
  return requireLevel(image, safeDefaultsLevel, `${jsonKeyOrderKey}=sorted`)
}

/** Whether a new topic sorts its keys by default. A copy has the keys of its source, and so the config of its source. */
export function sortsByDefault(
  image: MetadataImage,
  { name, configs }: { readonly name: string; readonly configs: Configs },
  isMirror: boolean,
): boolean {
  if (isMirror || restoreKey in configs || jsonKeyOrderKey in configs || isInternalTopic(name))
    return false
  return requireLevel(image, safeDefaultsLevel, jsonKeyOrderKey) === undefined
}

export function rejectKeyOrderChange(before: Configs, after: Configs): Rejection | undefined {
  if (sortsJsonKeys(before) === sortsJsonKeys(after)) return undefined
  return reject(
    'INVALID_CONFIG',
    `${jsonKeyOrderKey} cannot be changed, because the stored keys would no longer match new ones. Create another topic with that config.`,
  )
}
