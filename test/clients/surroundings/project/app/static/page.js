// This page fails the build unless Next.js can render it then.
import { posts } from '../../lib/plain';

export const dynamic = 'error';

export default async function Static() {
  return <p>{`${(await posts.get('first')).likes} likes`}</p>;
}
