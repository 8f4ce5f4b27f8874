import { increment } from 'coracle';
import { posts } from '../../../lib/plain';

export const GET = async (request, { params }) => Response.json(await posts.get((await params).id));

export async function POST(request, { params }) {
  await posts.patch((await params).id, { likes: increment(1) });
  return new Response(null, { status: 204 });
}
