/** Lets a test cluster with a warehouse write real Parquet files. */
import { type Compressor } from '../../ports/compressor.ts'
import { type TestkitFeature } from '../../testkit/testkit-feature.ts'
import { warehouseUrlOf } from './settings.ts'
import { type TableEncoder } from './ports.ts'

type NewTableEncoder = (compressor: Compressor) => TableEncoder

export const tables: TestkitFeature = {
  open: async ({ shape }) => {
    const newEncoder = await loadTableEncoder(shape.settings)
    if (newEncoder === undefined) return {}
    return {
      portsOf: (_node, _process, { compressor }) => ({ tableEncoder: newEncoder(compressor) }),
    }
  },
}

async function loadTableEncoder(
  settings: Readonly<Record<string, string>>,
): Promise<NewTableEncoder | undefined> {
  if (
    warehouseUrlOf({ 'iceberg.warehouse.url': '', 'remote.log.storage.url': '', ...settings }) ===
    ''
  )
    return undefined
  try {
    return (await import('./host/inline-encoder.ts')).inlineTableEncoder
  } catch (cause) {
    // The libraries are ES modules, which Jest cannot require. A test of tiered storage does not need them.
    if ((settings['iceberg.warehouse.url'] ?? '') === '') return undefined
    throw new Error(
      'Iceberg tables need a test runner that can require ES modules, such as Vitest or node:test.',
      { cause },
    )
  }
}
