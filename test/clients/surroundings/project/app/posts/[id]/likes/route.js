// A route handler that shares the client of the manual's page.

import { increment } from 'coracle';
import { posts } from '../../../../lib/db';

export async function POST(request, { params }) {
  await posts.patch((await params).id, { likes: increment(1) });
  return new Response(null, { status: 204 });
}
