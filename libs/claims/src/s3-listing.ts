import { type XmlElement, parseXml } from '@rgrove/parse-xml';

/** One response to ListObjectsV2. It can have few keys or none, even though more follow. */
export interface ListingPage {
  readonly keys: readonly string[];
  /** Undefined on the last page. */
  readonly continuationToken: string | undefined;
}

/** Throws unless the page is complete, because a missing key can make a backup look unused or absent. */
export function parseListing(body: Uint8Array): ListingPage {
  const xml = Buffer.from(body).toString();
  if (!xml.includes('<ListBucketResult')) throw new Error('the response to a listing is not from S3; check endpoint');
  const root = parseXml(xml).root!;
  // S3 encodes keys like form fields. A server that ignores `encoding-type` omits this element.
  const isEncoded = textOf(root, 'EncodingType') === 'url';
  const keys = childrenOf(root, 'Contents').map((entry) => {
    const key = textOf(entry, 'Key') ?? '';
    return isEncoded ? decodeURIComponent(key.replaceAll('+', ' ')) : key;
  });
  if (textOf(root, 'IsTruncated') !== 'true') return { keys, continuationToken: undefined };
  const continuationToken = textOf(root, 'NextContinuationToken');
  if (!continuationToken)
    throw new Error('a truncated listing has no continuation token; S3 must support ListObjectsV2');
  return { keys, continuationToken };
}

function childrenOf(parent: XmlElement, name: string): XmlElement[] {
  return parent.children.filter((child): child is XmlElement => 'children' in child && child.name === name);
}

function textOf(parent: XmlElement, name: string): string | undefined {
  return childrenOf(parent, name)[0]?.text;
}
