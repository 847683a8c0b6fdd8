/** A warehouse is opened on first use, where any error but a store fault would stop a running broker. */
import { expect, test } from 'vitest'
import { openObjectStore } from '../../../../../src/features/tiered-storage/host/open-store.ts'

test.each(['file:///data/100%', 'file:///data/%ff', 'file:///data/a%2Fb'])(
  'the URL %s is rejected as an unusable store',
  async (url) => {
    await expect(openObjectStore({ url, endpoint: '', region: '' })).rejects.toMatchObject({
      name: 'ObjectStoreFault',
      code: 'unusable',
    })
  },
)
