package gcsstore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"cloud.google.com/go/compute/metadata"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"

	"github.com/kbroker/kbroker/internal/base/charset"
	"github.com/kbroker/kbroker/internal/base/objectstore/httpstore"
)

// scope is the only one that every kind of credentials accepts. The roles of the identity decide what a token permits.
const scope = "https://www.googleapis.com/auth/cloud-platform"

// fetchToken gets a token with a credentials file, or from the metadata server if the path is empty.
func fetchToken(ctx context.Context, client *http.Client, path string) (token httpstore.Token, err error) {
	if path != "" {
		if token, err = tokenFromFile(ctx, client, path); err != nil {
			return token, fmt.Errorf("use the credentials in %s: %w", path, err)
		}
		return token, nil
	}
	if token, err = tokenFromMetadataServer(ctx, client); err != nil {
		return token, fmt.Errorf("ask the metadata server (outside Google Cloud, set remote.log.storage.gcs.credentials.file): %w", err)
	}
	return token, nil
}

// tokenFromFile reads the file each time, so that a rotated key needs no restart.
func tokenFromFile(ctx context.Context, client *http.Client, path string) (httpstore.Token, error) {
	content, err := os.ReadFile(path)
	if err == nil {
		content, err = charset.Decode(content)
	}
	if err != nil {
		return httpstore.Token{}, err
	}
	var file struct{ Type google.CredentialsType }
	if json.Unmarshal(content, &file) != nil || file.Type == "" {
		return httpstore.Token{}, errors.New("it is neither a service account key nor a credential configuration in JSON")
	}
	credentials, err := google.CredentialsFromJSONWithType(context.WithValue(ctx, oauth2.HTTPClient, client), content, file.Type, scope)
	if err != nil {
		return httpstore.Token{}, err
	}
	token, err := credentials.TokenSource.Token()
	if err != nil {
		return httpstore.Token{}, err
	}
	return httpstore.Token{Value: token.AccessToken, Expiry: token.Expiry}, nil
}

// tokenFromMetadataServer serves workload identity on GKE, and the service account of a virtual machine.
//
// google.ComputeTokenSource probes the server once and keeps the result for the life of the process. On GKE the server may not
// answer in the first seconds of a pod, which would then never get a token.
func tokenFromMetadataServer(ctx context.Context, client *http.Client) (httpstore.Token, error) {
	content, err := metadata.NewClient(client).GetWithContext(ctx, "instance/service-accounts/default/token")
	if err != nil {
		return httpstore.Token{}, err
	}
	var token oauth2.Token
	if json.Unmarshal([]byte(content), &token) != nil || token.AccessToken == "" {
		return httpstore.Token{}, errors.New("its response has no token")
	}
	return httpstore.Token{Value: token.AccessToken, Expiry: time.Now().Add(time.Duration(token.ExpiresIn) * time.Second)}, nil
}
