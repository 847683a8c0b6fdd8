/** The feature level that the receipts of scheduled records need. */
import { type Rejection } from '../../api/error-code.ts'
import { receiptKey } from '../../config/settings/schedule-settings.ts'
import { jobOptionsLevel, requireLevel } from '../../metadata/features.ts'
import { type MetadataImage } from '../../metadata/image/image.ts'

/** Rejects configs that turn receipts on while brokers would not write them. */
export function rejectReceipts(
  image: MetadataImage,
  configs: Readonly<Record<string, string | undefined>>,
): Rejection | undefined {
  const isOn = Number(configs[receiptKey] ?? 0) > 0
  return isOn ? requireLevel(image, jobOptionsLevel, `The setting ${receiptKey}`) : undefined
}
