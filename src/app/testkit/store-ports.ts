/** The object stores and the table encoder of a test cluster's nodes. */
import { warehouseUrlOf } from '../../core/config/settings/table-settings.ts'
import { openObjectStore, storeAddressOf } from '../../edge/object-store/open-store.ts'
import { type Compressor } from '../../engine/ports/compressor.ts'
import { type Ports } from '../../engine/ports/ports.ts'
import { type TableEncoder } from '../../engine/ports/table-encoder.ts'

export type NewTableEncoder = (compressor: Compressor) => TableEncoder

/** Opens a store with a `file:` URL on the real disk. Any other stays in memory. */
export function storesOnDisk({ openObjectStore: inMemory }: Ports): Pick<Ports, 'openObjectStore'> {
  return {
    openObjectStore: async (settings) => {
      const address = storeAddressOf(settings)
      if (inMemory === undefined || address.url.startsWith('file:')) return openObjectStore(address)
      return inMemory(settings)
    },
  }
}

/** Loads the Parquet encoder before a cluster with a warehouse starts, because virtual time cannot wait for an import. */
export async function loadTableEncoder(
  settings: Readonly<Record<string, string>>,
): Promise<NewTableEncoder | undefined> {
  if (
    warehouseUrlOf({ 'iceberg.warehouse.url': '', 'remote.log.storage.url': '', ...settings }) ===
    ''
  )
    return undefined
  try {
    return (await import('../../edge/parquet/inline-encoder.ts')).inlineTableEncoder
  } catch (cause) {
    // The libraries are ES modules, which Jest cannot require. A test of tiered storage does not need them.
    if ((settings['iceberg.warehouse.url'] ?? '') === '') return undefined
    throw new Error(
      'Iceberg tables need a test runner that can require ES modules, such as Vitest or node:test.',
      { cause },
    )
  }
}
