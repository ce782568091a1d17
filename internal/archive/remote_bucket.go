package archive

import "context"

// remoteBucket adds the deadlines and retries of a remote to a Bucket.
type remoteBucket struct {
	remote *remote
	bucket Bucket
}

func (b remoteBucket) Head(ctx context.Context, name string) error {
	_, err := call(ctx, b.remote, newDownload(b.remote, func(ctx context.Context) (any, error) {
		return nil, b.bucket.Head(ctx, name)
	}))
	return err
}

func (b remoteBucket) GetVersion(ctx context.Context, name string) (Versioned, error) {
	return call(ctx, b.remote, newDownload(b.remote, func(ctx context.Context) (Versioned, error) {
		return b.bucket.GetVersion(ctx, name)
	}))
}

func (b remoteBucket) Peek(ctx context.Context, name string) (string, error) {
	return call(ctx, b.remote, newDownload(b.remote, func(ctx context.Context) (string, error) {
		return b.bucket.Peek(ctx, name)
	}))
}

func (b remoteBucket) ListFirst(ctx context.Context, prefix, after string, n int) ([]string, error) {
	send := func(ctx context.Context) ([]string, error) { return b.bucket.ListFirst(ctx, prefix, after, n) }
	return call(ctx, b.remote, newRequest(&b.remote.latencies.list, listTimeMax, send))
}

func (b remoteBucket) DeleteAll(ctx context.Context, names []string) error {
	send := func(ctx context.Context) (any, error) { return nil, b.bucket.DeleteAll(ctx, names) }
	_, err := call(ctx, b.remote, newRequest(&b.remote.latencies.delete, progressTimeout, send))
	return err
}
