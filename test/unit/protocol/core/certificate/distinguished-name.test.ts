/** Names from certificates created with openssl, each with the output of Java's `X500Principal.getName()`. */
import { expect, test } from 'vitest'
import { distinguishedName } from '../../../../../src/protocol/core/certificate/distinguished-name.ts'

const names: readonly (readonly [der: string, name: string])[] = [
  ['310f300d06035504030c066e6f64652d31', 'CN=node-1'],
  [
    '310b3009060355040613024445310f300d06035504080c0642617965726e3111300f06035504070c084dc3bc6e6368656e311d301b060355040a0c144772c3b6c39f652c2053c3b6686e652022414722310a3008060355040b0c0161310e300c06035504030c05616c696365',
    String.raw`CN=alice,OU=a,O=Größe\, Söhne \"AG\",L=München,ST=Bayern,C=DE`,
  ],
  [
    '31133011060a0992268993f22c6401191603636f6d31173015060a0992268993f22c64011916076578616d706c6531273010060a0992268993f22c6401010c027531301306035504030c0c426f62203c623e3b23785c79311e301c06092a864886f70d010901160f626f62406578616d706c652e636f6d',
    String.raw`1.2.840.113549.1.9.1=#160f626f62406578616d706c652e636f6d,UID=u1+CN=Bob \<b\>\;\#x\\y,DC=example,DC=com`,
  ],
  [
    '310f300d060355040a0c06236c656164203116301406035504030c0d2074776f202073706163657320310b3009060355040c0c024472310b3009060355040513023132310f300d06035504090c064d61696e2031',
    String.raw`STREET=Main 1,2.5.4.5=#13023132,2.5.4.12=#0c024472,CN=\ two  spaces\ ,O=\#lead\ `,
  ],
]

test('distinguished names are formatted as in Java, which Kafka ACLs rely on', () => {
  for (const [der, name] of names) expect(distinguishedName(Buffer.from(der, 'hex'))).toBe(name)
})
