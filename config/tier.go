package config

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"path"
	"strings"
	"time"
)

const (
	tierSwitchKey   = "remote.log.storage.system.enable"
	tierURLKey      = "remote.log.storage.url"
	tierEndpointKey = "remote.log.storage.s3.endpoint"
	tierKeyIDKey    = "remote.log.storage.s3.access.key.id"
	tierSecretKey   = "remote.log.storage.s3.secret.access.key"

	gcsEndpointKey    = "remote.log.storage.gcs.endpoint"
	gcsCredentialsKey = "remote.log.storage.gcs.credentials.file"
	azureEndpointKey  = "remote.log.storage.azure.endpoint"
	azureSecretKey    = "remote.log.storage.azure.account.key"
)

// Tier configures tiered storage on a broker. TopicTier holds what a topic can override.
type Tier struct {
	// Switch alone does nothing, because files from Apache Kafka set it for a Java plug-in. See Enabled.
	Switch bool `key:"remote.log.storage.system.enable"`
	// URL is empty or passes ParseStoreURL.
	URL        string `key:"remote.log.storage.url"`
	S3Region   string `key:"remote.log.storage.s3.region"`
	S3Endpoint string `key:"remote.log.storage.s3.endpoint"`
	// S3Addressing is auto, path or virtual.
	S3Addressing string `key:"remote.log.storage.s3.addressing.style"`
	S3CAFile     string `key:"remote.log.storage.s3.ca.file"`
	// S3Checksum is auto, crc32c, md5 or none.
	S3Checksum     string `key:"remote.log.storage.s3.checksum"`
	S3KMSKey       string `key:"remote.log.storage.s3.kms.key.id"`
	S3StorageClass string `key:"remote.log.storage.s3.storage.class"`

	GCSEndpoint        string `key:"remote.log.storage.gcs.endpoint"`
	GCSCredentialsFile string `key:"remote.log.storage.gcs.credentials.file"`
	AzureEndpoint      string `key:"remote.log.storage.azure.endpoint"`

	// Timeout is the time without progress after which a request to the store is given up.
	Timeout time.Duration `key:"remote.log.storage.timeout.ms"`

	TaskInterval         time.Duration `key:"remote.log.manager.task.interval.ms"`
	Uploads              int32         `key:"remote.log.manager.copier.thread.pool.size"`
	UploadBytesPerSecond int64         `key:"remote.log.manager.copy.max.bytes.per.second"`
	// FollowerSkipsTiered lets an empty follower begin at the end of the tier, not at the leader's local start.
	FollowerSkipsTiered bool `key:"follower.fetch.last.tiered.offset.enable"`

	FetchMaxWait        time.Duration `key:"remote.fetch.max.wait.ms"`
	ListOffsetsTimeout  time.Duration `key:"remote.list.offsets.request.timeout.ms"`
	FetchBytesPerSecond int64         `key:"remote.log.manager.fetch.max.bytes.per.second"`
	Downloads           int32         `key:"remote.log.reader.threads"`
	IndexCacheBytes     int64         `key:"remote.log.index.file.cache.total.size.bytes"`
	CacheDir            string        `key:"remote.log.cache.dir"` // empty: in the first log directory
	CacheBytes          int64         `key:"remote.log.cache.bytes"`

	// Grace is how long an object stays after it has left its manifest.
	Grace time.Duration `key:"remote.log.delete.grace.ms"`
	// DeleteDelay is how long the tier of a deleted topic can still be restored.
	DeleteDelay    time.Duration `key:"remote.log.delete.delay.ms"`
	BackupInterval time.Duration `key:"remote.log.backup.interval.ms"` // not positive: no backup
}

// Enabled reports whether this node has a store.
func (t *Tier) Enabled() bool { return t.Switch && t.URL != "" }

func (t *Tier) clamp() {
	t.TaskInterval = max(t.TaskInterval, minInterval)
	if t.BackupInterval > 0 {
		t.BackupInterval = max(t.BackupInterval, minInterval)
	}
	t.Uploads, t.Downloads = min(t.Uploads, maxThreads), min(t.Downloads, maxThreads)
}

// S3Keys returns the static credentials for the store. They are empty if the standard sources of AWS apply.
func (c *Config) S3Keys() (id, secret string) {
	return strings.TrimSpace(orEmpty(c.Value(tierKeyIDKey))), strings.TrimSpace(orEmpty(c.Value(tierSecretKey)))
}

// AzureAccountKey returns the key of the storage account in base64. It is empty if the broker uses an identity.
func (c *Config) AzureAccountKey() string { return strings.TrimSpace(orEmpty(c.Value(azureSecretKey))) }

// isOwnTierSwitch reports whether name is the setting that turns on kbroker's store, as opposed to a plug-in of Apache Kafka.
func (c *Config) isOwnTierSwitch(name string) bool { return name == tierSwitchKey && c.Tier.Enabled() }

// StoreURL is a parsed remote.log.storage.url.
type StoreURL struct {
	// Scheme is s3, gs, az or file.
	Scheme string
	// Bucket is empty for a directory. In Azure it is the account and the container, with a slash between them.
	Bucket string
	// Path is the absolute path of a directory, or the prefix in a bucket, without a slash at either end.
	Path string
}

// ParseStoreURL parses a value of remote.log.storage.url. Its errors do not quote the text, which may hold a credential.
func ParseStoreURL(text string) (StoreURL, error) {
	u, err := parseWithoutCredentials(text)
	if err != nil {
		return StoreURL{}, err
	}
	switch u.Scheme {
	case "s3", "gs", "az":
		return parseBucketURL(u)
	case "file":
		if u.Host != "" || !path.IsAbs(u.Path) {
			return StoreURL{}, errors.New("an absolute path must follow file://, as in file:///mnt/tier")
		}
		return StoreURL{Scheme: u.Scheme, Path: path.Clean(u.Path)}, nil
	case "http", "https":
		return StoreURL{}, errors.New("the address of a server belongs in " + tierEndpointKey + "; name the bucket here")
	}
	return StoreURL{}, errors.New("it must begin with s3://, gs://, az:// or file://")
}

// endpointKeys has the key for the server's address by the scheme of the store.
var endpointKeys = map[string]string{"s3": tierEndpointKey, "gs": gcsEndpointKey, "az": azureEndpointKey}

func parseBucketURL(u *url.URL) (StoreURL, error) {
	bucket, prefix := u.Host, strings.Trim(u.Path, "/")
	if prefix != "" && path.Clean("/"+prefix) != "/"+prefix {
		return StoreURL{}, errors.New("the prefix must not contain //, . or .. as a part")
	}
	if u.Scheme == "az" {
		container, rest, _ := strings.Cut(prefix, "/")
		if u.Host == "" || strings.ContainsAny(u.Host, ".:") || container == "" {
			return StoreURL{}, errors.New("the names of an account and a container must follow az://; the address of a server belongs in " +
				azureEndpointKey)
		}
		bucket, prefix = strings.ToLower(u.Host)+"/"+container, rest
	}
	if bucket == "" || strings.Contains(bucket, ":") {
		return StoreURL{}, fmt.Errorf("a bucket must follow %s://; the address of a server belongs in %s", u.Scheme, endpointKeys[u.Scheme])
	}
	return StoreURL{Scheme: u.Scheme, Bucket: bucket, Path: prefix}, nil
}

func parseWithoutCredentials(text string) (*url.URL, error) {
	if mayHoldCredentials(text) {
		return nil, fmt.Errorf("it must not contain a user, a password or a query; credentials belong in %s and %s, in %s, or in %s",
			tierKeyIDKey, tierSecretKey, gcsCredentialsKey, azureSecretKey)
	}
	u, err := url.Parse(text)
	if err != nil {
		return nil, errors.New("it is not a URL")
	}
	return u, nil
}

// mayHoldCredentials does not parse the URL, because a secret may contain slashes, which would end the user information.
func mayHoldCredentials(text string) bool {
	if strings.HasPrefix(text, "file:///") {
		return strings.ContainsAny(text, "?#")
	}
	connectionString := strings.Contains(text, "AccountKey=") || strings.Contains(text, "SharedAccessSignature=")
	return connectionString || strings.ContainsAny(text, "@?#") || hasPasswordForPort(text)
}

// hasPasswordForPort reports whether something other than a number follows the host's colon, as in s3://id:secret.
func hasPasswordForPort(text string) bool {
	_, rest, _ := strings.Cut(text, "://")
	host, _, _ := strings.Cut(rest, "/")
	_, port, _ := strings.Cut(host[strings.LastIndex(host, "]")+1:], ":")
	return strings.Trim(port, "0123456789") != ""
}

func isStoreAddress(key string) bool {
	return key == tierURLKey || key == tierEndpointKey || key == gcsEndpointKey || key == azureEndpointKey
}

// withoutCredentials returns the value of a broker key as it may be shown or logged. It hides an address of the store
// into which somebody has put credentials.
func withoutCredentials(key, value string) string {
	if (isStoreAddress(key) && mayHoldCredentials(value)) || (key == gcsCredentialsKey && isJSONObject(value)) {
		return "[hidden]"
	}
	return value
}

func isJSONObject(text string) bool { return strings.HasPrefix(strings.TrimSpace(text), "{") }

func (e *Entry) hideCredentials() {
	if !isStoreAddress(e.Name) || e.Value == nil {
		return
	}
	e.Value = new(withoutCredentials(e.Name, *e.Value))
	for i, s := range e.Synonyms {
		e.Synonyms[i].Value = new(withoutCredentials(e.Name, orEmpty(s.Value)))
	}
}

func checkEndpoint(text string) error {
	u, err := parseWithoutCredentials(text)
	if err == nil && (u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "") {
		return errors.New("it must begin with https:// or http:// and a host")
	}
	return err
}

// BackupSecretKey is the property whose value encrypts the credentials in the bucket.
const BackupSecretKey = "remote.log.backup.secret"

// minBackupSecret is the length from which a reader of the bucket cannot try all random secrets.
const minBackupSecret = 32

// BackupSecret returns the value of BackupSecretKey in clear, or "".
func (c *Config) BackupSecret() string { return strings.TrimSpace(orEmpty(c.Value(BackupSecretKey))) }

// checkTier has rules only for static keys that Apache Kafka lacks, so that every file and stored config keeps loading.
func (l *loader) checkTier(c *Config) {
	t := &c.Tier
	if t.URL != "" {
		if _, err := ParseStoreURL(t.URL); err != nil {
			l.problem(tierURLKey, err.Error(), "s3://bucket/prefix, gs://bucket/prefix, az://account/container/prefix or file:///path")
		}
	}
	for _, endpoint := range [][2]string{{tierEndpointKey, t.S3Endpoint}, {gcsEndpointKey, t.GCSEndpoint}, {azureEndpointKey, t.AzureEndpoint}} {
		key, value := endpoint[0], endpoint[1]
		if err := checkEndpoint(value); value != "" && err != nil {
			l.problem(key, err.Error(), "https://host:port or http://host:port")
		}
	}
	if isJSONObject(t.GCSCredentialsFile) {
		l.problem(gcsCredentialsKey, "it holds the content of a file", "the path of that file")
	}
	if _, err := base64.StdEncoding.DecodeString(c.AzureAccountKey()); err != nil {
		l.problem(azureSecretKey, "it is not in base64", "one of the account's access keys, not a connection string or a SAS token")
	}
	if class := strings.ToUpper(t.S3StorageClass); class == "GLACIER" || class == "DEEP_ARCHIVE" {
		l.problem("remote.log.storage.s3.storage.class", "objects of this class cannot be read without a restore",
			"a class such as STANDARD_IA, INTELLIGENT_TIERING or GLACIER_IR")
	}
	if n := len(c.BackupSecret()); n > 0 && n < minBackupSecret {
		l.problem(BackupSecretKey, "it is short enough to be guessed", "32 or more random characters, such as those of 'openssl rand -hex 16'")
	}
	id, secret := c.S3Keys()
	l.rule((id == "") == (secret == ""), tierKeyIDKey+" and "+tierSecretKey+" must be set together", tierKeyIDKey, tierSecretKey)
	switch {
	case t.Switch && t.URL == "" && c.Node.Broker:
		l.warnf("%s: tiered storage stays off until %s names a store; kbroker cannot load Java plug-ins", tierSwitchKey, tierURLKey)
	case !t.Switch && t.URL != "":
		l.warnf("%s: tiered storage stays off until %s is true", tierURLKey, tierSwitchKey)
	}
}
