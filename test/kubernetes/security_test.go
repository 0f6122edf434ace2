package kubernetes

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func (n *namespace) createCertificate() { n.run(block(n.deploy, "TLS, SASL and ACLs")) }

// logIn writes the configuration for the pod client.
func (n *namespace) logIn(user, password string) {
	n.write(loadConfig, "security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512", "ssl.truststore.type=PEM", "ssl.truststore.location=/tmp/ca.crt",
		fmt.Sprintf("sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;", user, password))
}

func TestSecured(t *testing.T) {
	n := newNamespace(t)
	n.createCertificate()
	for values, refusal := range map[string]string{
		"security.caSecret=":            "security.caSecret needs ca.crt",
		"security.nodeSubject=CN=other": "is no super user",
		"fullnameOverride=other":        "not for other-0",
	} {
		require.Contains(t, n.refused(install+"--set security.tlsSecret=kbroker-tls,security.caSecret=kbroker-ca,"+values), refusal)
		n.run("helm uninstall kbroker")
	}
	n.run(block(n.deploy, "TLS, SASL and ACLs"))
	before := n.processes()
	n.write("shop.yaml", n.deploy.Listing("Topics, users and ACLs")...)
	n.requireShown(n.deploy, "Topics, users and ACLs", n.run(block(n.deploy, "Topics, users and ACLs")))
	require.Contains(t, n.refused("sed s/30d/1d/ shop.yaml | "+upgrade+"--values -"), "provisioning.acceptLoss")

	n.run(inPod + `acl create --allow-principal User:shop --operation all --topic load --group load --transactional-id load \
		--resource-pattern-type prefixed`)
	n.logIn("shop", n.run(`kubectl get secret shop-login -o 'jsonpath={.data.password}' | base64 -d`))
	finishLoad := n.startLoad(3)
	const asShop = " --bootstrap kbroker:9092 --command-config /tmp/" + loadConfig
	n.run("echo book | kubectl exec -i client -- kbroker produce orders" + asShop)
	require.Contains(t, n.refused("kubectl exec client -- kbroker topic create payroll"+asShop), "AUTHORIZATION_FAILED")

	n.run(`openssl x509 -in tls.crt -x509toreq -key tls.key -copy_extensions copy |
			openssl x509 -req -copy_extensions copy -CA ca.crt -CAkey ca.key -days 90 -out renewed.crt
		kubectl create secret tls kbroker-tls --cert renewed.crt --key tls.key --dry-run=client -o yaml | kubectl replace -f -`)
	for i := range 3 {
		n.await(fmt.Sprintf("kubectl logs kbroker-%d | grep 'trust store reloaded.*INTERNAL'", i))
	}
	require.Equal(t, before, n.processes())
	n.await(evict("kbroker-1"))
	require.Contains(t, n.refused(evict("kbroker-2")), "disruption budget")
	n.await(evict("kbroker-2"))
	finishLoad()
}

// Nothing is created, because a cloud would charge for the load balancers.
func TestExternalServices(t *testing.T) {
	n := newNamespace(t)
	n.write("values.yaml", n.deploy.Listing("Clients outside Kubernetes")...)
	services := n.run(`helm template kbroker "$CHART" --values values.yaml --set 'external.services.2.loadBalancerSourceRanges={198.51.100.0/24}' \
		--show-only templates/services.yaml | kubectl create --dry-run=server -f - \
		-o 'jsonpath={.metadata.name} {.metadata.annotations.*} {.spec.loadBalancerSourceRanges[*]};'`)
	require.Contains(t, services, "kbroker-1-external kafka-1.example.com 192.0.2.0/24;kbroker-2-external kafka-2.example.com 198.51.100.0/24;")
}
